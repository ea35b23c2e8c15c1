package redis

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/anodekv/anode/client"
)

// consistentScenarios run scripts that loop or fail in a state that never existed.
var consistentScenarios = map[string]func(testing.TB){
	"redis-script-reads-untested":      scriptBesideAWriter,
	"redis-script-sees-watched-values": scriptAfterWatch,
	"redis-guess-loops":                loopOnAGuess,
	"redis-limit-follows-from-a-guess": wrongGuesses["a limit"].run,
}

func TestScriptsSeeOnlyRealStates(t *testing.T) {
	for name, play := range consistentScenarios {
		t.Run(name, func(t *testing.T) { play(t) })
	}
}

// startWithoutLimits starts a server whose clients give up before its scripts do.
func startWithoutLimits(t testing.TB) *testServer {
	return start(t, Config{ScriptTimeout: 3 * patience, Timeout: 3 * patience})
}

// loopsUnlessEqual returns the arguments of an EVAL that reads one key after the other.
func loopsUnlessEqual(a, b string) string {
	source := "local a, b = redis.call('get', KEYS[1]), redis.call('get', ARGV[1]); while a ~= b do end; return a"
	return fmt.Sprintf(" %s 1 %s %s", lua(source), a, b)
}

func setBoth(a, b, value string) string {
	return fmt.Sprint("MSET ", a, " ", value, " ", b, " ", value)
}

// scriptBesideAWriter changes two keys together between the two reads of a script.
func scriptBesideAWriter(t testing.TB) {
	s := startWithoutLimits(t)
	c, other, a, b := s.dial(), s.dial(), s.keyAt(0), s.keyAt(1)
	for _, eval := range []string{"EVAL_RO", "EVAL"} {
		other.do(setBoth(a, b, "old"), "OK")
		resume := s.pause("get", c, eval+loopsUnlessEqual(a, b))
		s.hook.Store(&hook{"get", func(ctx context.Context) context.Context {
			err := s.db.Update(ctx, func(ctx context.Context, tx *client.Txn) error {
				return errors.Join(tx.Put(ctx, a, []byte("new")), tx.Put(ctx, b, []byte("new")))
			})
			if err != nil {
				t.Error(err)
			}
			return ctx
		}})
		resume()
		c.expect("new")
	}
}

// scriptAfterWatch changes two keys together after WATCH has read one of them.
func scriptAfterWatch(t testing.TB) {
	s := startWithoutLimits(t)
	c, a, b := s.dial(), s.keyAt(0), s.keyAt(1)
	c.do(setBoth(a, b, "old"), "OK", "WATCH "+a, "OK")
	s.dial().do(setBoth(a, b, "new"), "OK")
	c.do("MULTI", "OK", "EVAL"+loopsUnlessEqual(a, b), "QUEUED", "EXEC", "nil")
}

// loopOnAGuess lets a script loop without a command if it guesses the old value of a key.
func loopOnAGuess(t testing.TB) {
	s := startWithoutLimits(t)
	c := s.dial()
	c.do("MSET {t}unused 1 {t}a 1 {t}b 1", "OK")
	script := train(s, c, "local a, b = r('get', KEYS[2]), r('get', '{t}a'); r('get', '{t}b'); while a ~= b do end; return b", "1")
	c.do("MSET {t}unused 2 {t}a 2", "OK", script, "2")
}
