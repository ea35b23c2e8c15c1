package command

import (
	"bufio"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/encoding"
	"github.com/anodekv/anode/redis/internal/resp"
)

// effects runs commands as one transaction with a note. It returns all effects.
func (h *harness) effects(lines ...string) (e *Effects) {
	h.t.Helper()
	h.must(h.db.Update(h.t.Context(), func(ctx context.Context, tx *client.Txn) error {
		e = &Effects{Classes: ^EventClass(0), Origin: 7}
		for _, line := range lines {
			args := split(line)
			if _, err := h.Run(e.Collect(ctx), tx, nil, 0, Lookup(args[0]), args, new(resp.Writer)); err != nil {
				return err
			}
		}
		return h.Note(ctx, tx, e)
	}))
	return e
}

// Random commands cause the same events in Redis and in anode.
func TestSameEventsAsRedis(t *testing.T) {
	h, r := start(t), rand.New(rand.NewPCG(3, 4))
	redis := startRedis(h)
	conn, err := net.Dial("unix", redis.conn.RemoteAddr().String())
	h.must(err)
	defer conn.Close()
	subscriber := &reference{h, conn, bufio.NewReader(conn)}
	_, err = conn.Write([]byte("psubscribe *\r\n"))
	h.must(err)
	subscriber.read()
	redis.run("config set notify-keyspace-events EAn")
	text, err := os.ReadFile("testdata/forms.txt")
	h.must(err)
	forms := slices.DeleteFunc(slices.Collect(strings.Lines(string(text))), func(l string) bool {
		return l[0] == '#' || !slices.ContainsFunc(strings.Split(strings.Fields(l)[0], "|"), func(name string) bool {
			cmd := Lookup([]byte(name))
			return cmd != nil && cmd.Flags&Write != 0
		})
	})
	for n := 1; n <= *transactions/5; n++ {
		var lines, got, want []string
		for range 8 {
			// Redis gives no event if a BITFIELD that overflows makes its string longer.
			lines = append(lines, strings.Replace(randomCommand(r, forms), "overflow fail", "overflow sat", 1))
		}
		for _, e := range h.effects(lines...).Events {
			got = append(got, fmt.Sprintf("__keyevent@%d__:%s %s", encoding.Database(e.Key), e.Name, nameOf(e.Key)))
		}
		redis.run(append(lines, "publish end end")...)
		for parts := flatten(subscriber.read()); parts[2] != "end"; parts = flatten(subscriber.read()) {
			want = append(want, parts[2]+" "+parts[3])
		}
		same := slices.Equal(got, want)
		if !same {
			t.Errorf("%q:\n%q, Redis says\n%q", lines, got, want)
		}
		if n%20 == 0 || !same {
			h.want("flushall", "OK")
			redis.run("flushall")
		}
	}
}

// A note survives the watch, also if it needs several keys, and even if the keys are long.
func TestNotesReachTheWatch(t *testing.T) {
	h := start(t)
	before, err := h.db.Stamp(t.Context())
	h.must(err)
	long := strings.Repeat("k", encoding.MaxKeyBytes)
	all := []*Effects{
		h.effects("rpush long-enough a", "set "+long+" v ex 1000", "mset"+numbered("key-number-# v", 600), "del "+long),
		h.effects("ltrim long-enough 0 -1"), // writes nothing else
		h.effects("flushall"),
	}
	for commit, err := range h.db.Watch(t.Context(), client.WatchOptions{After: before, KeysOnly: true}) {
		h.must(err)
		if got := EventsOf(commit.Changes); !slices.Equal(got, all[0].Events) || OriginOf(commit.Changes) != 7 {
			t.Fatalf("%d events, want %d", len(got), len(all[0].Events))
		}
		if all = all[1:]; len(all) == 0 {
			break
		}
	}
}

func TestNoteStaysOnTheShardOfItsKey(t *testing.T) {
	h := start(t)
	before, err := h.db.Stamp(t.Context())
	h.must(err)
	left := 10
	for i := range left {
		h.effects(fmt.Sprint("incr k", i))
	}
	for commit, err := range h.db.Watch(t.Context(), client.WatchOptions{After: before}) {
		h.must(err)
		if c := commit.Changes; len(c) != 2 || h.db.ShardOf(c[0].Key) != h.db.ShardOf(c[1].Key) {
			t.Fatalf("%+v", c)
		}
		if left--; left == 0 {
			break
		}
	}
}
