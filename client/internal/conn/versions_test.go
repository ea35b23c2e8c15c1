package conn

import (
	"fmt"
	"testing"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/coordinator/times"
)

// wrongReminders lets one reader stay open for four seconds.
func wrongReminders() string {
	const began = wire.Time(wire.Second)
	for _, row := range []struct {
		name       string
		need       need
		congestion wire.Duration
		want       string // for each look: a reminder, or none
	}{
		{"a transaction", need{since: began}, 0, "-rrrrrrr"},
		{"a transaction under load", need{since: began}, 2 * wire.Second, "--rrrrrr"},
		{"a snapshot under load", need{at: 7}, 2 * wire.Second, "-rrrrrrr"},
	} {
		all, got := needs{readers: map[need]readers{}}, ""
		all.count(&Reader{need: row.need, readAt: began, shards: AllShards}, 1)
		for look := range wire.Duration(len(row.want)) {
			if all.due(began.Add(look*times.KeepVersionsEvery), row.congestion).to == 0 {
				got += "-"
			} else {
				got += "r"
			}
		}
		if got != row.want {
			return fmt.Sprintf("%s has the reminders %s, want %s", row.name, got, row.want)
		}
	}
	return ""
}

func TestRemindersBeginLaterUnderLoad(t *testing.T) {
	if wrong := wrongReminders(); wrong != "" {
		t.Error(wrong)
	}
}
