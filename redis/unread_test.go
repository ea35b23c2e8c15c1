package redis

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/redis/internal/resp"
)

// Another server writes the keys between the commands of a transaction and its commit.
func TestStepsOfTwoServersDoNotConflict(t *testing.T) {
	s := start(t, Config{})
	c, other := s.dial(), startAt(t, s.cluster, Config{}).dial()
	count, text := s.keyAt(0), s.keyAt(1)
	for round, want := range []string{"[11 3 9]", "[20 6 18]", "[29 9 27]"} {
		before := s.db.Stats().Conflicts
		c.do("MULTI", "OK", "INCR "+count, "QUEUED", "APPEND "+text+" ab", "QUEUED", "DECRBY "+count+" 2", "QUEUED")
		resume := s.pause("commit", c, "EXEC")
		other.ask("INCRBY " + count + " 10")
		other.ask("APPEND " + text + " x")
		resume()
		c.expect(want)
		if conflicts := s.db.Stats().Conflicts - before; (conflicts > 0) != (round == 0) {
			t.Errorf("round %d has %d conflicts", round, conflicts)
		}
	}
}

// playSteps gives the same commands to a key that is read, and to one that is not.
func playSteps(t testing.TB) {
	s := start(t, Config{})
	c, r := s.dial(), rand.New(rand.NewPCG(1, 0))
	steps := []string{"INCR #", "DECR #", "INCRBY # 7", "DECRBY # -3", "APPEND # 1", "APPEND # Ah", "INCRBY # x", "GET #", "SET other 1"}
	scripts := [][]string{
		{"INCR #", "DECR #"}, {"APPEND # Ah", "APPEND # 1"}, {"INCR #", "APPEND # 1"}, {"INCR #", "SET # 1"},
		{"INCR #", "DECRBY # -9223372036854775808"}, {"INCR #", "SORT list BY nosort GET #*"},
	}
	for range 10 {
		scripts = append(scripts, []string{steps[r.IntN(len(steps))], steps[r.IntN(4)], steps[r.IntN(len(steps))]})
	}
	c.do("RPUSH list 0", "1")
	later := time.Now().Add(time.Hour).Unix()
	for _, first := range []string{
		"DEL #", fmt.Sprint("SET # 5 EXAT ", later), "SET # 007", "SET # +1", "SET # 9223372036854775807", "SET # \x00\xff", "HSET # a 1",
	} {
		for _, script := range scripts {
			all := strings.Join([]string{"DEL #", first, "MULTI", strings.Join(script, ";"), "EXEC", "GET #", "EXPIRETIME #"}, ";")
			play := func(name string) (replies string) {
				for line := range strings.SplitSeq(strings.NewReplacer("#*", name+"*", "#", name+"0").Replace(all), ";") {
					replies += c.ask(line) + ";"
				}
				return replies
			}
			s.delegated.forget(stepKeys{"read0": true})
			s.delegated.add(stepKeys{"unread0": true})
			if got, want := play("unread"), play("read"); got != want {
				t.Fatalf("%q gives %q, want %q", all, got, want)
			}
		}
	}
}

func TestStepsReplyLikeReads(t *testing.T) { playSteps(t) }

// playLateRefusal ends the time of a batch while a shard refuses one of its steps.
func playLateRefusal(t testing.TB) {
	s := start(t, Config{})
	s.dial().do("SET text abc", "OK")
	s.delegated.add(stepKeys{"text": true})
	var batch []*request
	for _, line := range []string{"SET other 1", "INCR text"} {
		cl, _ := newCall(bytes.Fields([]byte(line)))
		cl.keys = []string{string(cl.args[1])}
		batch = append(batch, &request{w: new(resp.Writer), single: [1]call{cl}})
	}
	ctx, end := context.WithCancel(s.ctx)
	defer end()
	s.hook.Store(&hook{"commit", func(ctx context.Context) context.Context {
		end()
		return context.WithoutCancel(ctx)
	}})
	s.execute(ctx, batch)
	if reply := string(batch[0].w.Buf); !strings.HasPrefix(reply, "-UNAVAILABLE") {
		t.Fatalf("SET gets %q", reply)
	}
}

func TestALateRefusalIsNotTheErrorOfOthers(t *testing.T) { playLateRefusal(t) }

func TestAnAppendDoesNotReadALongString(t *testing.T) {
	s := start(t, Config{})
	c := s.dial()
	c.do("SETRANGE k 20000 a", "20001", "APPEND k b", "20002", "APPEND short a", "1")
	if long, short := s.readsOf(c, "APPEND k c", "20003"), s.readsOf(c, "APPEND short b", "2"); long != 1 || short != 2 {
		t.Errorf("%d calls for a long string, and %d for a short one", long, short)
	}
	c.do("GETRANGE k 20000 -1", "abc", "DEL k", "1", "LPUSH k a", "1", "APPEND k b", "WRONGTYPE...")
}
