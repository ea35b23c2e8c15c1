package paxos

import (
	"fmt"
	"testing"
)

func followedByAMinority() string {
	m, _ := newMembers(&Config{Replicas: 5})
	var l leases
	for _, echo := range []struct {
		by         ReplicaID
		sent, want Time
	}{{1, 10, 0}, {1, 30, 0}, {2, 20, 20}, {4, 40, 30}, {3, 5, 30}} {
		if l.echoed(echo.by, echo.sent, 0); l.confirmedAt(&m) != echo.want {
			return fmt.Sprintf("after %+v: %d", echo, l.confirmedAt(&m))
		}
	}
	return ""
}

func TestOnlyAMajorityVouchesForALeader(t *testing.T) {
	if wrong := followedByAMinority(); wrong != "" {
		t.Error(wrong)
	}
}
