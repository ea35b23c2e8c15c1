package route

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// looksInAnOutage counts how often many requests for a silent shard are due in its third second.
func looksInAnOutage() (wrong string) {
	const requests = 200
	s, _, _ := newSender(1)
	for range requests {
		s.Send(0, &Request{Kind: wire.KindSubmit, Shard: s.Shard(0)})
	}
	looks := 0
	for now := wire.Time(0); now < wire.Time(3*wire.Second); now, _ = s.NextDeadline() {
		s.Tick(now)
		if now >= wire.Time(2*wire.Second) {
			looks++
		}
	}
	if looks < requests || looks > 5*requests {
		return fmt.Sprintf("%d requests were due %d times in a second", requests, looks)
	}
	return ""
}

func TestOutageTakesLittleWork(t *testing.T) {
	if wrong := looksInAnOutage(); wrong != "" {
		t.Error(wrong)
	}
}

// wrongCopy asks for a copy of a request after each retransmission to a silent shard.
func wrongCopy() (wrong string) {
	s, r, sent := newSender(1)
	for range 6 {
		now, _ := s.NextDeadline()
		s.Tick(now)
		s.Copy(r)
		if to := (*sent)[len(*sent)-1].To.Replica; to != 0 {
			return fmt.Sprint("the copy goes to replica ", to)
		}
	}
	return ""
}

// The leader of a far client seems silent, and must still get its signs of life.
func TestACopyGoesToTheLeader(t *testing.T) {
	if wrong := wrongCopy(); wrong != "" {
		t.Error(wrong)
	}
}
