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
)

// Source is a kernel that has been offered to a client. It never changes.
type Source struct {
	Keys *readcache.Offer
	// Leader has made the offer, as the leader of Members. An answer that opens under the keys is
	// of that view.
	Leader  wire.ReplicaID
	Members Members
}

// Client decides whether a client's reads of one shard go to the leader's kernel.
type Client struct {
	source *Source // or nil
	leased bool
	// pause is for how many reads the last lost answer has ended the use of the kernel, and left
	// how many of them remain.
	pause, left int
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
// whether the kernel had the answer, too. lost means that the read had a head, and that a hit
// should have answered it.
func (c *Client) Offered(by wire.ReplicaID, members *Members, offer []byte, lost bool) (had bool) {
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
	if lost && o.Had {
		c.pause = min(4*c.pause+3, maxCachePause)
		c.left = c.pause
	}
	return o.Had && !lost
}

// Hit records that an answer of the kernel has arrived.
func (c *Client) Hit() { c.pause -= (c.pause + pauseParts - 1) / pauseParts }
