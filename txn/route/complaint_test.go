package route

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

// complaints returns what is wrong with the complaints of clients whose leader answers rarely.
func complaints() string {
	for name, c := range map[string]struct {
		leaderEvery          wire.Duration
		followers, complains bool
	}{
		"only followers answer":       {10 * wire.Second, true, true},
		"nobody answers":              {10 * wire.Second, false, false},
		"the request waits for locks": {DefaultRetryMax, true, false},
	} {
		s, r, sent := newSender(1)
		complains := false
		for now := wire.Time(wire.Millisecond); now < wire.Time(3*wire.Second); now = now.Add(wire.Millisecond) {
			if s.Tick(now); now.Sub(0)%c.leaderEvery == 0 {
				s.Refused(now, r, 0, refusal(txn.ReasonWaited, 0))
			}
			for _, m := range *sent {
				if complains = complains || m.View == wire.LeaderSilent; m.To.Replica != 0 && c.followers {
					s.Refused(now, r, m.To.Replica, refusal(txn.ReasonNotLeader, 0))
				}
			}
			*sent = nil
		}
		if complains != c.complains {
			return fmt.Sprintf("%s: complains is %v", name, complains)
		}
	}
	return ""
}

func TestAClientComplainsOnlyIfJustTheLeaderIsSilent(t *testing.T) {
	if wrong := complaints(); wrong != "" {
		t.Error(wrong)
	}
}
