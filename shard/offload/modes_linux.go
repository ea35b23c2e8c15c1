package offload

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/hostnet"
)

const (
	// linkPatience bounds the wait for a link after native XDP was attached or detached. A card
	// negotiates for some seconds, and a switch port with spanning tree then waits for 30.
	linkPatience = 45 * time.Second
	carrierEvery = 50 * time.Millisecond
)

// hook is a program on an interface.
type hook struct {
	link       *hostnet.Link // nil if there is none
	mode       bpf.AttachMode
	attachment io.Closer
	// resets: to detach it can reset the link.
	resets bool
	// err is why the broadcast could not be attached to link.
	err error
}

func (h *hook) close() {
	if h.attachment != nil {
		_ = h.attachment.Close() // if that fails, the attachment ends with the process
	}
	*h = hook{}
}

// chooser chooses the attach mode. It never takes generic XDP, because that can reset a link, too,
// and every kernel that runs the programs has tc.
type chooser struct {
	// wanted: the node was configured for native XDP. asked: it may still be tried, whatever the
	// driver.
	wanted, asked bool
	// givenUp has, by interface, why native XDP is not tried again.
	givenUp map[int]string
	// left reports that nobody waits for the result any more.
	left func() bool
}

func (m *chooser) giveUp(l *hostnet.Link, why string) {
	if m.givenUp == nil {
		m.givenUp = map[int]string{}
	}
	m.givenUp[l.Index] = why
}

// attach attaches the programs in the best mode that is allowed, and with which a packet reaches
// them. It also returns the better modes that have failed.
func (m *chooser) attach(k *bpf.Kernel, l *hostnet.Link, peers []netip.Addr) (h hook, failed []Attempt, err error) {
	harmless := hostnet.XDPKeepsLink(hostnet.Driver(l.Name))
	_, givenUp := m.givenUp[l.Index]
	if native := !givenUp && (m.asked || harmless); native {
		if !m.asked {
			// Without a peer that answers, a failure of native XDP would mean nothing.
			if h, failed, err = m.attachTC(k, l, peers); errors.Is(err, bpf.ErrUnproven) {
				return h, failed, err
			}
			h.close()
		}
		m.asked = false
		if h, err = m.try(k, l, hook{mode: bpf.NativeXDP, resets: !harmless}, peers); err == nil {
			return h, nil, nil
		}
		m.giveUp(l, reason(err, bpf.NativeXDP, l))
	} else if m.wanted && !givenUp {
		m.giveUp(l, "it is tried only when the node starts, because it can reset the link")
	}
	h, failed, err = m.attachTC(k, l, peers)
	if why, ok := m.givenUp[l.Index]; ok {
		failed = append([]Attempt{{bpf.NativeXDP.String(), why}}, failed...)
	}
	return h, failed, err
}

// attachTC attaches by tcx, or by clsact if the kernel has no tcx.
func (m *chooser) attachTC(k *bpf.Kernel, l *hostnet.Link, peers []netip.Addr) (h hook, failed []Attempt, err error) {
	for _, mode := range []bpf.AttachMode{bpf.TCX, bpf.Clsact} {
		if h, err = m.try(k, l, hook{mode: mode}, peers); err == nil {
			break
		}
		failed = append(failed, Attempt{mode.String(), reason(err, mode, l)})
		if !errors.Is(err, bpf.ErrUnsupported) {
			break
		}
	}
	return h, failed, err
}

// reason returns the text of an error without attach mode and interface, which the state names
// already.
func reason(err error, mode bpf.AttachMode, l *hostnet.Link) string {
	return strings.TrimPrefix(err.Error(), fmt.Sprintf("%v on %s: ", mode, l.Name))
}

// try attaches the programs in one mode, and checks that a packet reaches them.
func (m *chooser) try(k *bpf.Kernel, l *hostnet.Link, h hook, peers []netip.Addr) (_ hook, err error) {
	if err := bpf.Unfit(l.Index, h.mode); err != nil {
		return hook{}, err
	}
	if h.attachment, err = k.Attach(l.Index, h.mode); err != nil {
		return hook{}, err
	}
	h.link = l
	if h.resets {
		err = m.awaitLink(k, &h, peers)
	} else {
		err = k.Prove(l.Index, h.mode, peers...)
	}
	if err == nil {
		return h, nil
	}
	resets := h.resets
	if h.close(); resets {
		m.awaitCarrier(l, time.Now().Add(linkPatience))
	}
	return hook{}, err
}

// awaitLink waits until a link that may have been reset carries packets again.
func (m *chooser) awaitLink(k *bpf.Kernel, h *hook, peers []netip.Addr) error {
	until := time.Now().Add(linkPatience)
	for m.awaitCarrier(h.link, until) {
		err := k.Prove(h.link.Index, h.mode, peers...)
		if !errors.Is(err, bpf.ErrUnproven) {
			return err
		}
		if time.Now().After(until) || m.left() {
			return fmt.Errorf("%w: none arrived within %v", bpf.ErrUnproven, linkPatience)
		}
		time.Sleep(carrierEvery)
	}
	return fmt.Errorf("%w: the link had no carrier after %v", bpf.ErrUnproven, linkPatience)
}

// awaitCarrier reports whether an interface has a carrier in time.
func (m *chooser) awaitCarrier(l *hostnet.Link, until time.Time) bool {
	for {
		now, err := hostnet.LinkAt(l.Index)
		if err == nil && now.Carrier {
			return true
		}
		if err != nil || time.Now().After(until) || m.left() {
			return false
		}
		time.Sleep(carrierEvery)
	}
}
