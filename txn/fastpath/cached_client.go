package fastpath

import (
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
)

const (
	// maxCachePause bounds the reads between two attempts if the kernel's answers never come.
	maxCachePause = 4096
	// Each hit shortens the next pause by one of so many parts.
	pauseParts = 16
	// maxPassed is how many reads the kernel may pass on without a hit between them. It does that
	// by intention, for instance if an answer is too large, or was added a moment later. If it
	// always does, the client's packets probably bypass it.
	maxPassed = 8
)

// Source is a kernel that has been offered to a client. It never changes.
type Source struct {
	Keys *readcache.Offer
	// Leader has made the offer, as the leader of Members. An answer that opens under the keys is
	// of that view.
	Leader  wire.ReplicaID
	Members Members
}

// Fate is what has become of a read at the kernel, if the leader's process has answered it.
type Fate uint8

const (
	// Expected means that the read had no head, or was a sample.
	Expected Fate = iota
	// Passed means that the copy with the head has reached the process.
	Passed
	// Lost means that only a later copy was answered.
	Lost
)

// Client decides whether a client's reads of one shard go to the leader's kernel.
type Client struct {
	source *Source // or nil
	leased bool
	// pause is for how many reads the last lost answer has ended the use of the kernel, and left
	// how many of them remain.
	pause, left int
	// passed counts the reads since the last hit that the kernel has passed on, although it had
	// their answers.
	passed int
}

// Wants is called for each read that a kernel could answer. It returns false during a pause.
func (c *Client) Wants() bool {
	if c.left > 0 {
		c.left--
		return false
	}
	return true
}

// Source returns the kernel for a read that goes to a replica, or nil. Another replica may be of a
// version that does not know the frame. asks means that the client asks the followers.
func (c *Client) Source(to wire.ReplicaID, asks, linearizable bool) *Source {
	if c.source == nil || c.source.Leader != to || !asks && !(c.leased && linearizable) {
		return nil
	}
	return c.source
}

// Offered takes the answer of a leader's process to a read that has asked for an offer. It reports
// whether the read speaks for the fast path, however long it has taken: the kernel would have
// answered if it had been asked, or the client is the only one that misses.
func (c *Client) Offered(by wire.ReplicaID, members *Members, offer []byte, fate Fate) (staysFast bool) {
	o, ok := ParseOffer(offer)
	if !ok || members.Size == 0 {
		c.source = nil
		return false
	}
	if s := c.source; s == nil || *s.Keys.Bytes() != *o.Keys || s.Leader != by {
		keys, err := readcache.ParseOffer(*o.Keys)
		if err != nil { // this process has no AES-GCM
			c.source, c.left = nil, maxCachePause
			return false
		}
		c.source = &Source{Keys: keys, Leader: by, Members: *members}
	}
	c.leased = o.Leased
	if !o.Had || fate == Expected {
		return o.Had || o.Sole
	}
	if c.passed++; fate == Lost || c.passed > maxPassed {
		c.pause = min(4*c.pause+3, maxCachePause)
		c.left = c.pause
	}
	return false
}

// Hit records that an answer of the kernel has arrived.
func (c *Client) Hit() {
	c.pause -= (c.pause + pauseParts - 1) / pauseParts
	c.passed = 0
}
