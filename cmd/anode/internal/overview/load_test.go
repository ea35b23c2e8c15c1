package overview

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
)

func TestTheScreenShowsTheLoadOfARealCluster(t *testing.T) {
	cluster := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(16))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	m, err := client.OpenMonitor(ctx, cluster.Config())
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()
	db, screen := cluster.Open(t), ""
	for _, want := range []string{"user default", "host 127.", `"put\x1b[2J\u009b"`, `"got\n"`} {
		for ; !strings.Contains(screen, want); time.Sleep(100 * time.Millisecond) {
			for range 200 {
				_ = db.Put(ctx, "put\x1b[2J\u009b", bytes.Repeat([]byte("v"), 1000))
				_, _ = db.Get(ctx, "got\n")
			}
			s, err := m.Status(ctx)
			if err != nil {
				t.Fatalf("%v; no %s in\n%s", err, want, screen)
			}
			c := New(&s)
			c.AddLoad()
			screen = strings.Join(c.Screen(80, 23, false), "\n")
		}
	}
	if strings.ContainsAny(screen, "\x1b\u009b") {
		t.Errorf("a key controls the terminal: %q", screen)
	}
}

func TestTheFirstSourcesHaveTheMostOfEachFigure(t *testing.T) {
	all := []Source{{Name: "api", Requests: 900, Bytes: 9e5}, {Name: "web", Requests: 1000}, {Name: "etl", Bytes: 1e8}, {Name: "shop", HoldsUp: 4}}
	sortSources(all)
	if got := strings.Join((&Load{Users: all}).tables(1), "\n"); strings.Count(got, "user ") != 3 || strings.Contains(got, "api") {
		t.Error(got)
	}
}
