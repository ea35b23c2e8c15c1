package times_test

import (
	"os"
	"regexp"
	"testing"
	"time"

	transport "github.com/anodekv/anode/internal/transport/times"
	"github.com/anodekv/anode/internal/wire"
	log "github.com/anodekv/anode/paxos/times"
	"github.com/anodekv/anode/txn/coordinator/times"
	leader "github.com/anodekv/anode/txn/leader/times"
)

// latestRetry is the longest wait for the first answer to a request.
const latestRetry = times.Retry * 5 / 4

// least returns the smallest accepted value of a setting. The reference is made from the checks of
// the configuration.
func least(t *testing.T, key string) wire.Duration {
	t.Helper()
	page, err := os.ReadFile("../../../docs/settings.md")
	if err != nil {
		t.Fatal(err)
	}
	row := regexp.MustCompile("(?m)^\\| `" + key + "` .*from (\\w+) to").FindSubmatch(page)
	if row == nil {
		t.Fatalf("the page has no range of %s", key)
	}
	d, err := time.ParseDuration(string(row[1]))
	if err != nil {
		t.Fatal(err)
	}
	return wire.Duration(d)
}

type relation struct {
	rule            string
	shorter, longer wire.Duration
}

func check(t *testing.T, all []relation) {
	t.Helper()
	for _, r := range all {
		if r.shorter > r.longer {
			t.Errorf("%s, but %v exceeds %v", r.rule, time.Duration(r.shorter), time.Duration(r.longer))
		}
	}
}

func TestRelationsWithinAClient(t *testing.T) {
	check(t, []relation{
		{"a request is repeated twice before its transaction is late", 3 * latestRetry, times.LateAfter},
		{"it is repeated twice before Close gives up on a session", 3 * latestRetry, times.EndWait},
		{"a caller leaves the first retransmission to the loop", times.DirectWait, times.EarliestRetry},
		{"an eager caller calls again before the loop takes its votes", times.EagerGap, times.VoteWait},
		{"one lost request is no congestion", latestRetry, times.PromptAnswer},
		{"a shard gets a request before it counts as down", times.RetryMax * 5 / 4, times.DownAfter},
		{"a shard counts as down before its transactions are stuck", times.DownAfter, times.StuckAfter},
		{"a large call shrinks its window before it leaves it", times.WideDelay, times.CallOverdue},
		{"the directory is asked before the founding number", times.AskAfter, times.BootstrapAfter},
		{"Open has time to find its servers in both families", times.FamilyWait + times.ResolveAgain, times.DefaultOpenTimeout},
		{"Open has time to repeat a login many times", 10 * transport.LoginRepeat, times.DefaultOpenTimeout},
		{"a pause after a conflict leaves the key hot", times.MaxBackoff * 3 / 2, times.HotFor},
		{"a turn has time for reads that wait", times.MaxReadWait + times.TurnMargin, times.MaxTurn},
		{"a leader grants the wait of a wide watch", times.WideWatchWait, times.MaxWatchWait},
		{"a wide watch waits longer than a usual one", times.WatchWait, times.WideWatchWait},
		{"Open has time to fall back to a tunnel", times.FamilyWait + transport.Silent + transport.Dial, times.DefaultOpenTimeout},
	})
}

func TestRelationsToTheServers(t *testing.T) {
	check(t, []relation{
		{"a turn outlasts two lost renewals, with every setting", 3 * times.SignOfLife, leader.LeastTurnSilence},
		{"a prepared transaction outlasts two lost reminders", 3 * times.SignOfLife, leader.DefaultRecoverAfter},
		{"reminders go on while a shard leaves the locks to the client", leader.CalmFactor * leader.DefaultRecoverAfter, times.RemindFor},
		{"a refused transaction ends before it is recovered", times.MaxOverloadedWait + 3*latestRetry, leader.DefaultRecoverAfter},
		{"a late transaction is withdrawn before it is recovered", times.LateAfter + times.SignOfLife, leader.DefaultRecoverAfter},
		{"a delayed Commit makes no Prepare give up", 10 * times.MaxCommitDelay, leader.DefaultLockTimeout},
		{"nor do votes that wait for an eager caller", 5 * times.VoteWait, leader.DefaultLockTimeout},
		{"wide commits slow down before their locks are recovered", times.WideDelay, leader.PatienceFactor * leader.DefaultRecoverAfter},
		{"a question about a prepared transaction waits for its recovery", leader.PromptRecovery, times.RecoveryPause},
		{"a read in a turn may wait for the oldest lock that the turn was granted at", leader.LeastTurnSilence, times.MaxReadWait},
		{"a call that keeps a lock alive is older than any other", leader.MaxAge + times.PriorityAge, times.KeepAliveAge},
		{"a client gives up a session long before a shard does, with every setting", 2 * times.SessionIdle, least(t, "session-timeout")},
		{"versions outlast a lost reminder of a loop that sleeps", 2 * (times.KeepVersionsEvery + times.IdleSleep), leader.DefaultRetention / leader.GraceDivisor},
		{"a leader recognizes the copy of a read", leader.CopyAfter, times.EarliestRetry},
		{"a client gives followers as much time as a leader does", log.ProbeTimeout, times.FollowerPatience},
		{"a change of leader makes no shard count as down", log.Failover + times.RetryMax, times.DownAfter},
		{"Close outlasts a change of leader and transaction recovery", log.Failover + leader.DefaultRecoverAfter + times.RetryMax, times.DefaultCloseWait},
		{"a change of leader makes no client look for a copy", log.Failover + times.RetryMax, times.LeaderWait},
	})
}
