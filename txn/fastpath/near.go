package fastpath

import "github.com/anodekv/anode/internal/wire"

// maxPause bounds the commits between two useless proposals.
const maxPause = 256

// nearby judges proposals between hosts that are so near that the time goes to processors. There a
// proposal also delays the answer of the log, and so always seems to gain. It must beat the commits
// that were not proposed.
type nearby struct {
	plain wire.Duration // about the median of those, or 0
	// pause is for how many commits the last useless proposal has ended the fast path, and left
	// how many of them remain.
	pause, left int
}

// tookSlowPath records a call that was not proposed.
func (n *nearby) tookSlowPath(d wire.Duration) {
	const step = 16
	n.left = max(n.left-1, 0)
	switch {
	case n.plain == 0, d < n.plain/2:
		n.plain = d
	case d < n.plain:
		n.plain -= n.plain / step
	default:
		n.plain += n.plain / step
	}
}

// proposed records the time of a proposal. The pauses grow unless most proposals save a fifth.
func (n *nearby) proposed(answered wire.Duration) {
	if n.plain == 0 || 5*answered <= 4*n.plain {
		n.pause /= 2
		return
	}
	n.pause = min(4*n.pause+1, maxPause)
	n.left = n.pause
}
