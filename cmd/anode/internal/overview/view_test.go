package overview

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/status"
	"github.com/anodekv/anode/txn/topology"
)

// world returns what three healthy nodes with two shards report. n1 leads both.
func world() *client.ClusterStatus {
	s := &client.ClusterStatus{Topology: topology.Topology{Cluster: 7, Map: topology.NewMap(2)}}
	for i := 1; i <= 3; i++ {
		name := fmt.Sprint("n", i)
		s.Topology.Nodes = append(s.Topology.Nodes, topology.Node{Name: name})
		n := &status.Node{Name: name, Durability: "async"}
		for g := range 2 {
			n.Replicas = append(n.Replicas, status.Replica{Shard: uint32(g), Status: "normal",
				View: 3, Serving: i == 1, Led: true, Keys: 25_012})
		}
		s.Nodes = append(s.Nodes, client.NodeStatus{Node: n})
	}
	for range 2 {
		s.Topology.Groups = append(s.Topology.Groups, topology.Shard{Members: []string{"n1", "n2", "n3"}})
	}
	return s
}

// silence makes nodes silent.
func silence(s *client.ClusterStatus, nodes ...int) {
	for _, i := range nodes {
		s.Nodes[i-1] = client.NodeStatus{Err: client.ErrSilent}
	}
}

// without makes a replica report that it has no leader, because of a problem of its shard.
func without(s *client.ClusterStatus, node int, g uint32, cause string) {
	n := s.Nodes[node-1]
	n.Replicas[g].Serving, n.Replicas[g].Led = false, false
	n.Problems = append(n.Problems, status.Problem{Cause: cause, Severity: "failure",
		Shard: int64(g), For: 12 * wire.Second, Text: cause + ": what to do"})
}

// Each case is a cluster, and what an operator reads about it.
func TestWhatAnOperatorReads(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(*client.ClusterStatus)
		ok      bool
		rows    []string // of the two shards
		lines   []string
		verdict string
	}{
		"healthy": {
			happens: func(*client.ClusterStatus) {}, ok: true,
			rows:    []string{"0 n1 n1 n2 n3 25,012 ok", "1 n1 n1 n2 n3 25,012 ok"},
			verdict: "ok: 3 nodes, 2 shards; every shard survives 1 failure",
		},
		"a full shard": {
			happens: func(s *client.ClusterStatus) {
				s.Nodes[0].Problems = []status.Problem{{Cause: "full", Severity: "warning", Shard: 1, Text: "full: delete data"}}
			},
			rows:    []string{"0 n1 n1 n2 n3 25,012 ok", "1 n1 n1 n2 n3 25,012 FULL"},
			lines:   []string{"warning: n1: shard 1: full: delete data"},
			verdict: "shard 1 is full",
		},
		"a report from before a pause": {
			happens: func(s *client.ClusterStatus) { s.Nodes[2].Age = 30 * wire.Second },
			rows: []string{"0 n1 n1 n2 n3(silent) 25,012 degraded: 1 more failure stops it",
				"1 n1 n1 n2 n3(silent) 25,012 degraded: 1 more failure stops it"},
			lines:   []string{"failure: n3 does not answer: start it, or look at the network"},
			verdict: "n3 does not answer; 1 more failure stops shards 0-1",
		},
		"a dead node": {
			happens: func(s *client.ClusterStatus) {
				silence(s, 3)
				for g := range 2 {
					s.Nodes[0].Replicas[g].Missing = []status.Member{{Replica: 2, Status: "silent", For: 12 * wire.Second}}
					s.Nodes[0].Problems = append(s.Nodes[0].Problems,
						status.Problem{Cause: "silent", Severity: "warning", Shard: int64(g),
							Member: "n3", For: 12 * wire.Second, Text: "n3 does not answer: start it"})
				}
				s.Nodes[0].Silences = []status.Silence{{Member: "n3", For: 12 * wire.Second}}
				// It was not restarted.
				s.Nodes[1].Silences = []status.Silence{{Member: "n1", For: 100 * wire.Second},
					{Member: "n3", For: 90 * wire.Second}}
			},
			rows: []string{"0 n1 n1 n2 n3(silent) 25,012 degraded: 1 more failure stops it",
				"1 n1 n1 n2 n3(silent) 25,012 degraded: 1 more failure stops it"},
			lines:   []string{"failure: n3 does not answer: start it, or look at the network (for 1 min)"},
			verdict: "n3 does not answer; 1 more failure stops shards 0-1",
		},
		"a node with another key": {
			happens: func(s *client.ClusterStatus) {
				silence(s, 3)
				// The leader adds what one more failure would cost.
				for i, text := range []string{"wrong MAC; degraded", "wrong MAC"} {
					s.Nodes[i].Problems = []status.Problem{{Cause: "wrong_key", Severity: "warning",
						Member: "n3", Text: text}}
				}
			},
			rows: []string{"0 n1 n1 n2 n3(silent) 25,012 degraded: 1 more failure stops it",
				"1 n1 n1 n2 n3(silent) 25,012 degraded: 1 more failure stops it"},
			lines: []string{"failure: n3 does not answer: its frames have a wrong MAC: " +
				"it runs with another key file than n1 and n2"},
			verdict: "n3 does not answer; 1 more failure stops shards 0-1",
		},
		"no quorum": {
			happens: func(s *client.ClusterStatus) {
				silence(s, 2, 3)
				s.Nodes[0].Silences = []status.Silence{{Member: "n2", For: 15 * wire.Second},
					{Member: "n3", For: 2 * wire.Second}}
				for g := range uint32(2) {
					without(s, 1, g, "no_quorum")
					s.Nodes[0].Replicas[g].Missing = []status.Member{{Replica: 1, Status: "silent"},
						{Replica: 2, Status: "silent"}}
				}
			},
			rows: []string{"0 - n1 n2(silent) n3(silent) - NO QUORUM for 12 s",
				"1 - n1 n2(silent) n3(silent) - NO QUORUM for 12 s"},
			lines: []string{"failure: n2 does not answer: start it, or look at the network (for 15 s)",
				"failure: n3 does not answer: start it, or look at the network (for 2 s)"},
			verdict: "shards 0-1 of 2 do not serve; n2 and n3 do not answer",
		},
		"nodes that do not reach each other": {
			happens: func(s *client.ClusterStatus) {
				for i := 1; i <= 3; i++ {
					without(s, i, 0, "no_quorum")
					s.Nodes[i-1].Replicas[0].Status = "changing"
					s.Nodes[i-1].Replicas[0].Missing = []status.Member{{Replica: uint8(i % 3), Status: "silent"}, {Replica: uint8((i + 1) % 3), Status: "silent"}}
				}
			},
			rows:    []string{"0 - n1 n2 n3 - NO QUORUM for 12 s", "1 n1 n1 n2 n3 25,012 ok"},
			lines:   []string{"failure: shard 0: no_quorum: what to do (for 12 s)"},
			verdict: "shard 0 of 2 does not serve",
		},
		"a leader that only the others reach": {
			happens: func(s *client.ClusterStatus) { silence(s, 1) },
			rows: []string{"0 - n1(silent) n2 n3 - its leader n1 does not answer",
				"1 - n1(silent) n2 n3 - its leader n1 does not answer"},
			lines:   []string{"failure: n1 does not answer: start it, or look at the network"},
			verdict: "shards 0-1 of 2 do not serve; n1 does not answer",
		},
		"a follower that only the others reach": {
			happens: func(s *client.ClusterStatus) { silence(s, 3) },
			rows: []string{"0 n1 n1 n2 n3(silent) 25,012 degraded: 1 more failure stops it",
				"1 n1 n1 n2 n3(silent) 25,012 degraded: 1 more failure stops it"},
			lines:   []string{"failure: n3 does not answer: start it, or look at the network"},
			verdict: "n3 does not answer; 1 more failure stops shards 0-1",
		},
		"a leader that has just been elected": {
			happens: func(s *client.ClusterStatus) { s.Nodes[0].Replicas[1].Serving = false },
			rows:    []string{"0 n1 n1 n2 n3 25,012 ok", "1 - n1 n2 n3 - elects a leader"},
			verdict: "shard 1 of 2 does not serve",
		},
		"lost data": {
			happens: func(s *client.ClusterStatus) {
				for i := 1; i <= 3; i++ {
					without(s, i, 1, "data_loss")
					s.Nodes[i-1].Replicas[1].Status = "lost"
				}
			},
			rows: []string{"0 n1 n1 n2 n3 25,012 ok",
				"1 - n1(lost) n2(lost) n3(lost) - DATA LOSS for 12 s"},
			lines:   []string{"failure: shard 1: data_loss: what to do (for 12 s)"},
			verdict: "shard 1 of 2 does not serve",
		},
		"a full disk": {
			happens: func(s *client.ClusterStatus) {
				for g := range int64(2) {
					s.Nodes[1].Problems = append(s.Nodes[1].Problems, status.Problem{Cause: "disk",
						Severity: "warning", Shard: g, Text: fmt.Sprintf("disk %d is full", g)})
				}
				s.Nodes[2].Problems = []status.Problem{{Cause: "disk", Severity: "warning", Shard: -1, Text: "the disk is old"}}
			}, ok: true,
			rows: []string{"0 n1 n1 n2(disk) n3 25,012 degraded: 1 more failure stops it",
				"1 n1 n1 n2(disk) n3 25,012 degraded: 1 more failure stops it"},
			lines: []string{"warning: n2: shards 0-1: disk 0 is full",
				"warning: n3: the disk is old"},
			verdict: "1 more failure stops shards 0-1",
		},
		"nobody": {
			happens: func(s *client.ClusterStatus) { silence(s, 1, 2, 3) },
			rows:    []string{"0 - n1(silent) n2(silent) n3(silent) - no node with this shard answers", "1 - n1(silent) n2(silent) n3(silent) - no node with this shard answers"},
			lines: []string{"failure: n1 does not answer: start it, or look at the network",
				"failure: n2 does not answer: start it, or look at the network",
				"failure: n3 does not answer: start it, or look at the network"},
			verdict: "shards 0-1 of 2 do not serve; n1, n2 and n3 do not answer",
		},
		"a report that fails": {
			happens: func(s *client.ClusterStatus) {
				s.Nodes[2] = client.NodeStatus{Err: errors.New("its report is malformed")}
			},
			rows:    []string{"0 n1 n1 n2 n3(unknown) 25,012 ok", "1 n1 n1 n2 n3(unknown) 25,012 ok"},
			lines:   []string{"failure: n3: its report is malformed"},
			verdict: "n3 does not report",
		},
		"only reports that fail": {
			happens: func(s *client.ClusterStatus) {
				for i := range s.Nodes {
					s.Nodes[i] = client.NodeStatus{Err: errors.New("its report is malformed")}
				}
			},
			rows:    []string{"0 - n1(unknown) n2(unknown) n3(unknown) - its nodes do not report it", "1 - n1(unknown) n2(unknown) n3(unknown) - its nodes do not report it"},
			lines:   []string{"failure: n1,n2,n3: its report is malformed"},
			verdict: "n1, n2 and n3 do not report",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := world()
			c.happens(s)
			v := New(s)
			table := v.Table(false)
			for i, want := range c.rows {
				if got := strings.Join(strings.Fields(table[i+1]), " "); got != want {
					t.Errorf("shard %d:\n got %s\nwant %s", i, got, want)
				}
			}
			if got := v.Lines(false, 0); !slices.Equal(got, c.lines) {
				t.Errorf("\n got %q\nwant %q", got, c.lines)
			}
			if got := v.Verdict(); got != c.verdict || v.OK != c.ok {
				t.Errorf("%v, want %v\n got %s\nwant %s", v.OK, c.ok, got, c.verdict)
			}
			for i, row := range v.Table(true)[1:] {
				if red := strings.HasPrefix(row, "\x1b[1;31m"); red != (v.Shards[i].State == Down) {
					t.Errorf("a row in the wrong colour: %q", row)
				}
			}
			if b, err := json.Marshal(v); err != nil || strings.Contains(string(b), "null") {
				t.Errorf("%v: %s", err, b)
			}
			for _, size := range [][2]int{{80, 23}, {40, 10}, {200, 50}, {10, 1}, {80, 0}} {
				lines := v.Screen(size[0], size[1], false)
				for _, line := range lines {
					if utf8.RuneCountInString(line) > size[0] {
						t.Errorf("too long for %d columns: %s", size[0], line)
					}
				}
				if len(lines) > size[1] {
					t.Errorf("%d lines for %d", len(lines), size[1])
				}
			}
		})
	}
}

// The traffic is that between two reports, which are older than the views.
func TestTraffic(t *testing.T) {
	s := world()
	before := New(s)
	s = world()
	s.Nodes[0].Age = 500 * wire.Millisecond
	r := &s.Nodes[0].Replicas[1].Traffic
	r.Reads, r.Writes, r.Conflicts = []uint64{4000}, []uint64{0, 0, 980, 0, 20}, 100
	r.Contended = []status.Contended{{Key: []byte("hot key"), PerMinute: 600}}
	now := New(s)
	now.Rates(before, 2500*time.Millisecond)
	got := now.Shards[1].Traffic
	if got == nil || got.Reads != 2000 || got.Writes != 500 || got.Conflicts != 50 ||
		got.ReadP99 != 16 || got.WriteP99 != 256 {
		t.Fatalf("%+v", got)
	}
	screen := strings.Join(strings.Fields(strings.Join(now.Screen(80, 23, false), " ")), " ")
	for _, want := range []string{"2,000 reads/s 500 writes/s", `1 n1 25,012 2,000 16 us 500 256 us 50 ok`, `600 1 "hot key"`} {
		if !strings.Contains(screen, want) {
			t.Errorf("no %q in\n%s", want, screen)
		}
	}
	again := New(s) // the same report, a little later
	s.Nodes[0].Age += 40 * wire.Millisecond
	again.Rates(now, 41*time.Millisecond)
	if again.Shards[1].Traffic != got {
		t.Errorf("%+v", again.Shards[1].Traffic)
	}
}

// Shards that do not serve are on every screen.
func TestTheWorstComesFirst(t *testing.T) {
	s := world()
	for g := 2; g < 64; g++ {
		s.Topology.Groups = append(s.Topology.Groups, s.Topology.Groups[0])
		for i := range s.Nodes {
			r := s.Nodes[i].Replicas[0]
			r.Shard = uint32(g)
			s.Nodes[i].Replicas = append(s.Nodes[i].Replicas, r)
		}
	}
	for i := 1; i <= 3; i++ {
		without(s, i, 63, "no_leader")
	}
	lines := New(s).Screen(80, 23, false)
	if !strings.HasPrefix(lines[4], "63 ") || !strings.Contains(lines[4], "NO LEADER") || len(lines) > 23 {
		t.Errorf("%s", strings.Join(lines, "\n"))
	}
}

func TestRanges(t *testing.T) {
	for want, numbers := range map[string][]uint32{"": nil, "4": {4}, "0-2": {0, 1, 2}, "0,2-3,9": {0, 2, 3, 9}} {
		if got := ranges(numbers); got != want {
			t.Errorf("%v: %q", numbers, got)
		}
	}
	for seconds, want := range map[float64]string{0.4: "0 s", 12.3: "12 s", 125: "2 min", 7300: "2 h 1 min", 260000: "3 days"} {
		if got := Duration(seconds); got != want {
			t.Errorf("%v s: %q", seconds, got)
		}
	}
}

func TestAShardThatCannotCommitIsDown(t *testing.T) {
	s := world()
	for _, cause := range []string{"disk", "no_commit"} {
		s.Nodes[0].Problems = append(s.Nodes[0].Problems, status.Problem{Cause: cause, Severity: "failure", Shard: 1})
	}
	if got := New(s).Shards; got[0].State != OK || got[1].State != Down || got[1].Cause != "CANNOT COMMIT" {
		t.Errorf("%+v", got)
	}
}
