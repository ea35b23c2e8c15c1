//go:build mutants

package redis

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// doomed is a test that is expected to fail.
type doomed struct {
	testing.TB
	why string
}

func (d *doomed) Fatal(args ...any) { d.Fatalf("%s", fmt.Sprint(args...)) }

func (d *doomed) Fatalf(format string, args ...any) {
	d.why = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

func catch(t *testing.T, name string, play func(testing.TB)) {
	mutant.Catch(t, name, "Redis clients of a user", func() string {
		d := new(doomed)
		t.Run(name, func(t *testing.T) {
			done := make(chan struct{})
			d.TB = t
			go func() {
				defer close(done)
				play(d)
			}()
			<-done
		})
		return d.why
	})
}

func TestMutants(t *testing.T) {
	defer func(before time.Duration) { patience = before }(patience)
	patience = 3 * time.Second // some are noticed by waiting in vain
	defer func(before time.Duration) { soon = before }(soon)
	soon = patience
	for name, play := range permissionScenarios {
		catch(t, name, play.run)
	}
	for _, name := range []string{"strict-add-lenient", "strict-append-to-root", "unread-key-used", "steps-overflow"} {
		catch(t, name, playSteps)
	}
	for name, play := range consistentScenarios {
		catch(t, name, play)
	}
	catch(t, "late-refusal-answers-all", playLateRefusal)
	for name, play := range trackingScenarios {
		catch(t, name, func(t testing.TB) { play(start(t, Config{})) })
	}
	for name, play := range unconfirmedScenarios {
		catch(t, name, func(t testing.TB) { play(startJoined(t)) })
	}
	for name, play := range largeScenarios {
		catch(t, name, func(t testing.TB) { play(start(t, Config{})) })
	}
	for _, name := range []string{"redis-guess-is-not-compared", "redis-guess-misses-a-field"} {
		catch(t, name, wrongGuesses[name].run)
	}
	catch(t, "redis-skipped-watch-is-forgotten", func(t testing.TB) { skippedWatch(start(t, Config{}).dial()) })
	catch(t, "redis-watch-keeps-versions", endWatches)
	catch(t, "redis-read-ahead-abandons", readAheadWithoutRoom)
	catch(t, "redis-sizes-share-a-batch", smallBesideBulky)
	catch(t, "redis-joined-read-unanswered", readTogether)
	for name, play := range replyScenarios {
		catch(t, name, func(t testing.TB) { playReplies(t, play) })
	}
	for name, play := range loginScenarios {
		catch(t, name, func(t testing.TB) { play(startWithUsers(t, twoPasswords)) })
	}
}

func TestMutantsOfShares(t *testing.T) {
	catch(t, "redis-shard-takes-all-memory", stuckWriters)
	mutant.Catch(t, "redis-slow-shard-refuses", "a slow import", func() string { return slowImport(t) })
}
