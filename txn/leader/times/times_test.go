package times

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
	log "github.com/anodekv/anode/paxos/times"
	"github.com/anodekv/anode/txn"
)

func TestRelations(t *testing.T) {
	const largestSilence = txn.MaxEntries*SilencePerEntry + (txn.MaxTransactionKeyBytes+txn.MaxTransactionBytes)*SilencePerByte
	for _, r := range []struct {
		rule            string
		shorter, longer wire.Duration
	}{
		{"a leader change does not start transaction recovery", log.Failover, DefaultRecoverAfter},
		{"a commit over the longest distance does not start it", 4 * log.LongestRoundTrip, DefaultRecoverAfter},
		{"a read outwaits the lock of a crashed client", DefaultRecoverAfter + PromptRecovery, DefaultReadTimeout},
		{"it does so even if a leader is replaced", DefaultRecoverAfter + log.Failover, DefaultReadTimeout},
		{"a Prepare gives up long before its own locks are recovered", 10 * DefaultLockTimeout, DefaultRecoverAfter},
		{"a key stays contended while a reservation lasts", DefaultLockTimeout, ContendedTime},
		{"a queue has time for many reservations", 10 * DefaultLockTimeout, MaxQueueTime},
		{"an inquiry outlasts a leader change", log.Failover + PromptRecovery, InquiryTime},
		{"an operator hears of no transaction that is only late", DefaultRecoverAfter + MaxLateness + InquiryTime, DoubtTime},
		{"a commit is recent for longer than a disk may hang", log.DiskPatience, wire.Duration(RecentTime)},
		{"the use of a session is known precisely enough", 100 * wire.Duration(UsedPrecision), DefaultSessionTimeout},
		{"the clock moves many times while a read waits for it", 10 * AdvanceInterval, DefaultReadTimeout},
		{"old versions are collected while a refused write wants room", CollectInterval, WantedTime},
		{"versions are collected soon after the retention", 100 * CollectInterval, DefaultRetention},
		{"an idle leader looks less often", LookEvery, IdleLook},
		{"a target outwaits the longest hold, an idle source and a leader change", LongestHold + IdleLook + log.Failover, MovePatience},
		{"the largest transaction keeps a third of its margin", largestSilence / 3, log.MaxPatience},
		{"a report has many samples of waits", 100 * WaitsEvery, UsagePeriod},
	} {
		if r.shorter >= r.longer {
			t.Errorf("%s, but %d ns are not less than %d ns", r.rule, r.shorter, r.longer)
		}
	}
}
