package server_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/server"
	"github.com/anodekv/anode/txn/participant"
)

// tight is a cluster whose nodes have no room for a second copy of their data.
type tight struct {
	*cluster
	db *client.Client
}

const tightLimit, tightKeys, tightValue = 128 << 20, 200, 100_000

func newTight(t *testing.T) tight {
	c := tight{cluster: newCluster(t, layOut(3, 1, 3), bothKeys)}
	c.durability = server.Async
	for _, name := range []string{"n0", "n1", "n2"} {
		c.start(name)
	}
	c.db = c.open()
	c.overwrite()
	c.ready("n0", "n1", "n2")
	return c
}

func (c tight) start(name string) {
	cfg := c.config(name)
	cfg.MemoryLimit = tightLimit
	node, err := server.Start(context.Background(), cfg)
	if err != nil {
		c.tb.Fatal(err)
	}
	c.nodes[name] = node
}

func (c tight) overwrite() {
	ctx, value := within(c.tb, patience), large(1, tightValue)
	for i := range tightKeys {
		c.eventually("a put", func() bool { return c.db.Put(ctx, fmt.Sprint("k", i), value) == nil })
	}
}

// The others lose their data while a node has dropped its keys for their copy.
func TestSlowDroppedKeysComeBackFromTheJournal(t *testing.T) {
	c := newTight(t)
	for dropped := false; !dropped; {
		c.stop("n2")
		c.overwrite()
		missed := c.status(c.leader(0), 0).Applied
		c.start("n2")
		for late, ctx := false, within(t, patience); !dropped && !late; {
			c.nodes["n2"].WithState(func(s *participant.Reader) {
				if dropped, late = s.Dropped(), s.Applied() >= missed; dropped {
					c.stop("n0")
					c.stop("n1")
				}
			})
			if ctx.Err() != nil {
				t.Fatal("no copy arrives")
			}
		}
	}
	for _, name := range []string{"n0", "n1"} {
		if err := os.RemoveAll(filepath.Join(c.dir, name)); err != nil {
			t.Fatal(err)
		}
		c.start(name)
	}
	c.eventually("the keys are back", func() (back bool) {
		c.nodes["n2"].WithState(func(s *participant.Reader) {
			back = !s.Dropped() && bytes.Equal(s.Value([]byte("k0")).Value, large(1, tightValue))
		})
		return back
	})
}

func TestSlowAFollowerWaitsForItsCheckpoint(t *testing.T) {
	if wrong := keptBySlowCheckpoint(t); wrong != "" {
		t.Error(wrong)
	}
}

// keptBySlowCheckpoint overwrites all data while the checkpoint of a follower hangs.
func keptBySlowCheckpoint(t *testing.T) (wrong string) {
	c := newTight(t)
	c.stop("n2") // so that it does not lead
	c.leader(0)
	c.start("n2")
	c.ready("n2")
	n, ctx, kept := c.nodes["n2"], within(t, 10*patience), int64(0)
	release := n.HoldCheckpoints()
	for i, after := 0, 0; after < tightKeys; i++ { // the journal grows until a checkpoint is due
		key, value := fmt.Sprint("k", i%tightKeys), fmt.Appendf(make([]byte, tightValue-10), "%010d", i)
		if err := c.db.Put(ctx, key, value); err != nil {
			t.Error(err)
			break
		}
		for has := i%10 != 0; !has && !n.Pressed() && ctx.Err() == nil; {
			n.WithState(func(s *participant.Reader) {
				kept, has = max(kept, s.Kept()), !s.Dropped() && bytes.Equal(s.Value([]byte(key)).Value, value)
			})
		}
		if kept > 0 {
			after++
		}
	}
	if kept > tightKeys*tightValue*3/4 {
		wrong = fmt.Sprintf("the checkpoint keeps %d MB", kept/1e6)
	}
	release()
	c.ready("n2")
	return wrong
}

func TestSlowAPressedCheckpointDoesNotRest(t *testing.T) {
	if wrong := restsUnderPressure(t, patience); wrong != "" {
		t.Error(wrong)
	}
}

// restsUnderPressure writes a checkpoint whose rests would take more than a minute.
func restsUnderPressure(t *testing.T, limit time.Duration) string {
	c := tight{cluster: newCluster(t, layOut(1, 1, 1), bothKeys)}
	c.durability = server.Async
	c.start("n0")
	c.db = c.open()
	c.overwrite()
	ctx, next := within(t, patience), 0
	overwrite := func() {
		if next++; c.db.Put(ctx, fmt.Sprint("k", next%tightKeys), large(2, tightValue)) != nil {
			t.Fatal("a put fails")
		}
	}
	if err := c.nodes["n0"].PressedCheckpoint(overwrite, limit); err != nil {
		return "the checkpoint does not end: " + err.Error()
	}
	return ""
}

func TestANodeWithoutJournalsKeepsRoomForACopy(t *testing.T) {
	if wrong := roomWithoutJournals(t); wrong != "" {
		t.Error(wrong)
	}
}

func roomWithoutJournals(t *testing.T) string {
	c := tight{cluster: newCluster(t, layOut(1, 1, 1), bothKeys)}
	c.start("n0")
	if room := c.nodes["n0"].Describe(within(t, patience)).Memory.DataLimit; room > server.DataLimit(tightLimit, 1)*2/3 {
		return fmt.Sprintf("%d MB are for data", room/1e6)
	}
	return ""
}
