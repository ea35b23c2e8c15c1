package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
)

// TestMain runs a node of raft or etcd if the test binary was started as one.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && (os.Args[1] == "raft-node" || os.Args[1] == "etcd-node") {
		main()
		return
	}
	os.Exit(m.Run())
}

// measure runs a load.
func measure(t *testing.T, l load, s system, clients int) *runner.Report {
	t.Helper()
	r, err := l.run(t.Context(), s, clients)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// started starts a cluster of anode at free ports.
func started(t *testing.T, o launch.Cluster) *anodeSystem {
	t.Helper()
	for {
		o.Port = launch.DefaultPort + 1000 + rand.IntN(10_000)
		s := newAnodeSystem(o, 0)
		t.Cleanup(s.Stop)
		if err := s.Start(t.Context()); err == nil {
			return s
		} else if !errors.Is(err, syscall.EADDRINUSE) {
			t.Fatal(err)
		}
	}
}

func loadOf(name string, length time.Duration) load {
	return load{length: length, workload: workload.Config{Name: name, Keys: 100, ValueBytes: 100}}
}

// TestRaftSystem runs workloads on three raft processes, with shared and with separate connections.
func TestRaftSystem(t *testing.T) {
	for _, conns := range []int{0, 2} {
		s := newRaftSystem(raftOptions{conns: conns, maxAppendEntries: 64})
		defer s.Stop()
		if err := s.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"put", "get", "rmw2", "retwis"} {
			l := loadOf(name, 200*time.Millisecond)
			if err := l.fill(t.Context(), s); err != nil {
				t.Fatal(err)
			}
			r := measure(t, l, s, 8)
			for r.CPUMicrosPerOp == 0 && l.length < 10*time.Second { // a busy machine can stall for the whole run
				l.length *= 4
				r = measure(t, l, s, 8)
			}
			if r.OpsPerSecond <= 0 || r.P50Micros <= 0 || r.P99Micros < r.P50Micros ||
				r.CPUMicrosPerOp <= 0 || r.Missing > 0 {
				t.Fatalf("measured %+v", r)
			}
		}
		if got := keysFrom("user098", 3); got[0] != "user098" || got[2] != "user100" {
			t.Errorf("a scan reads %v", got)
		}
		l := loadOf("add2", 100*time.Millisecond)
		if _, err := l.run(t.Context(), s, 1); !errors.Is(err, errNotOffered) {
			t.Errorf("raft adds: %v", err)
		}
		countTogether(t, s)
	}
}

// TestAnodeSystem runs workloads on three processes of the anode binary, with several shards.
func TestAnodeSystem(t *testing.T) {
	s := started(t, launch.Cluster{Shards: 2})
	for _, name := range []string{"put", "get", "rmw2", "retwis", "ycsb-e"} {
		l := loadOf(name, 200*time.Millisecond)
		if err := l.fill(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		r := measure(t, l, s, 4)
		if r.OpsPerSecond <= 0 || r.Missing > 0 || r.Workload != name {
			t.Errorf("measured %+v", r)
		}
	}
}

// TestAnodeSystemNotBesideAnother: a cluster does not start if another one uses its ports.
// Otherwise the clients would measure the other one.
func TestAnodeSystemNotBesideAnother(t *testing.T) {
	taken, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	o := launch.Cluster{Shards: 1, Port: taken.LocalAddr().(*net.UDPAddr).Port - 2*nodes + 1}
	s := newAnodeSystem(o, 0)
	defer s.Stop()
	if err := s.Start(t.Context()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("started where a port was taken: %v", err)
	}
}

// countTogether increments two counters in concurrent transactions, and checks that each increment
// was applied exactly once.
func countTogether(t *testing.T, s system) {
	const clients, times = 4, 15
	keys := []string{"count/a", "count/b"}
	var wait sync.WaitGroup
	for range clients {
		c, err := s.Client(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		wait.Go(func() {
			r := c.Store.(raftClient)
			for done := 0; done < times; {
				reply, err := r.call(t.Context(), readRequest(askLocal, keys))
				if err != nil {
					t.Error(err)
					return
				}
				answer := cursor{rest: reply[1:]}
				version := answer.uint64()
				value := answer.string()
				versions := []uint64{version, answer.uint64()}
				reply, err = r.call(t.Context(), writeRequest(keys, versions, keys, append(value, 'x')))
				if err != nil {
					t.Error(err)
					return
				}
				if reply[0] == statusDone {
					done++
				}
			}
		})
	}
	wait.Wait()
	c, err := s.Client(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	reply, err := c.Store.(raftClient).call(t.Context(), readRequest(askLinearizable, keys))
	if err != nil {
		t.Fatal(err)
	}
	answer := cursor{rest: reply[1:]}
	for _, key := range keys {
		answer.uint64()
		if n := len(answer.string()); n != clients*times {
			t.Errorf("%s counts %d", key, n)
		}
	}
}

// TestFollowerRefuses: a follower answers writes and all kinds of reads with an error.
func TestFollowerRefuses(t *testing.T) {
	s := newRaftSystem(raftOptions{maxAppendEntries: 64})
	defer s.Stop()
	fronts, err := s.startNodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s.leader = fronts[(raftLeader+1)%nodes]
	l := loadOf("put", time.Minute)
	if err := l.fill(t.Context(), s); err == nil || !strings.Contains(err.Error(), "not the leader") {
		t.Fatalf("a follower took puts: %v", err)
	}
	c, err := dialFront(t.Context(), s.leader)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, ask := range []byte{askLocal, askLinearizable, 9} {
		if _, err := c.call(t.Context(), readRequest(ask, []string{"k"})); err == nil {
			t.Errorf("a follower answered a read of kind %d", ask)
		}
	}
}

// A write waits for followers that stall for longer than raft's default lease.
func TestRaftKeepsItsLeader(t *testing.T) {
	s := newRaftSystem(raftOptions{maxAppendEntries: 64})
	defer s.Stop()
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	c, err := s.Client(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	signalFollowers := func(sig syscall.Signal) {
		for _, p := range s.Processes[:raftLeader] {
			if err := p.Signal(sig); err != nil {
				t.Error(err)
			}
		}
	}
	var resumed sync.WaitGroup
	defer resumed.Wait()
	signalFollowers(syscall.SIGSTOP)
	resumed.Go(func() {
		time.Sleep(3 * raft.DefaultConfig().LeaderLeaseTimeout)
		signalFollowers(syscall.SIGCONT)
	})
	for range 2 { // the first write may be faster than the signal
		if out := c.Do(t.Context(), &workload.Op{Kind: workload.Update, Writes: []string{"k"}}); out.Err != nil {
			t.Fatal(out.Err)
		}
	}
}

func TestFrames(t *testing.T) {
	b := frame(7, readRequest(askLocal, []string{"key", ""}))
	b = append(b, frame(8, []byte("broken"))...)
	in := bufio.NewReader(bytes.NewReader(b))
	id, rest, err := readFrame(in)
	if err != nil || id != 7 {
		t.Fatal(id, err)
	}
	c := cursor{rest: rest}
	if ask, n, key, none := c.byte(), c.uint16(), c.string(), c.string(); ask != askLocal || n != 2 || string(key) != "key" || len(none) != 0 || c.end() != nil {
		t.Fatalf("%d %d %q %q %v", ask, n, key, none, c.end())
	}
	id, rest, err = readFrame(in)
	if err != nil || id != 8 || string(rest) != "broken" {
		t.Fatal(id, string(rest), err)
	}
	if _, _, err := readFrame(in); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	huge := bytes.Repeat([]byte{0xff}, 20)
	if _, _, err := readFrame(bufio.NewReader(bytes.NewReader(huge))); err == nil {
		t.Error("a frame of 4 GB was taken")
	}
}

// TestTable: a write is applied completely if the versions that it has read are current, and
// otherwise not at all. A malformed write changes nothing.
func TestTable(t *testing.T) {
	table, index := newTable(), uint64(0)
	apply := func(data []byte) any {
		index++
		return table.Apply(&raft.Log{Index: index, Type: raft.LogCommand, Data: data})
	}
	look := func(key string) (uint64, string) {
		b, err := table.read(readRequest(askLocal, []string{key}))
		if err != nil {
			t.Fatal(err)
		}
		c := cursor{rest: b[1:]}
		return c.uint64(), string(c.string())
	}
	one := []byte("1")
	if a := apply(writeRequest([]string{"x"}, []uint64{0}, []string{"x", "y"}, one)); a != nil {
		t.Error(a)
	}
	if a := apply(writeRequest([]string{"y", "x"}, []uint64{1, 0}, []string{"x", "z"}, []byte("2"))); a != errConflict {
		t.Error(a)
	}
	for key, want := range map[string]uint64{"x": 1, "y": 1, "z": 0} {
		if v, s := look(key); v != want || v == 1 && s != "1" {
			t.Errorf("%s: version %d, %q", key, v, s)
		}
	}
	good := writeRequest([]string{"x"}, []uint64{1}, []string{"x"}, []byte("3"))
	for n := range good {
		if a := apply(good[:n]); a == nil {
			t.Errorf("%d bytes of a write were applied", n)
		}
	}
	if a := apply(append(good, 0)); a == nil {
		t.Error("a write with a tail was applied")
	}
	if v, _ := look("x"); v != 1 {
		t.Errorf("version %d", v)
	}
}

// TestFrontConn: answers are matched with requests by id, in any order. When the connection ends,
// all waiting calls return an error.
func TestFrontConn(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	const puts = 10
	go answerBackwards(l, puts)
	c, err := dialFront(t.Context(), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var wait sync.WaitGroup
	for i := range puts {
		wait.Go(func() {
			key := string(rune('a' + i))
			if _, err := c.call(t.Context(), []byte(key)); err == nil || err.Error() != key {
				t.Errorf("put %s was answered %v", key, err)
			}
		})
	}
	wait.Wait()
	if _, err := c.call(t.Context(), []byte("last")); !errors.Is(err, errClosed) {
		t.Errorf("a put on a connection that ended: %v", err)
	}
}

// answerBackwards answers each request with an error that repeats its text, in reverse order, and
// closes the connection.
func answerBackwards(l net.Listener, puts int) {
	conn, err := l.Accept()
	if err != nil {
		return
	}
	defer conn.Close()
	in := bufio.NewReader(conn)
	var answers []byte
	for range puts {
		id, request, err := readFrame(in)
		if err != nil {
			return
		}
		answers = append(frame(id, failed(errors.New(string(request)))), answers...)
	}
	_, _ = conn.Write(answers)
}

// TestCompare: runs of the two systems alternate, and ratios are computed within each pair.
func TestCompare(t *testing.T) {
	c := comparison{load: loadOf("put", 100*time.Millisecond), clients: []int{1}, pairs: 2}
	fast, slow := &sleeper{"fast", time.Millisecond}, &sleeper{"slow", 4 * time.Millisecond}
	var out strings.Builder
	synctest.Test(t, func(t *testing.T) { // with a clock that no busy machine delays
		if err := c.run(t.Context(), &out, slow, fast); err != nil {
			t.Fatal(err)
		}
	})
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 5 {
		t.Fatalf("got\n%s", &out)
	}
	for i, name := range []string{"slow", "fast", "fast", "slow", "fast over slow, 1 clients, medians of 2 pairs"} {
		if !strings.HasPrefix(lines[i], name) {
			t.Errorf("line %d does not begin with %q:\n%s", i+1, name, &out)
		}
	}
	if _, err := pick(systems(options{}), "other"); err == nil || !strings.Contains(err.Error(), "choose one of raft") {
		t.Error(err)
	}
}

func TestAnodeIsComparedWithItselfAtOtherPorts(t *testing.T) {
	a, b, err := pickTwo(options{anode: launch.Cluster{Shards: 1}}, "anode", "anode")
	if err != nil {
		t.Fatal(err)
	}
	if first := a.(*anodeSystem).Servers()[0]; first == b.(*anodeSystem).Servers()[0] {
		t.Errorf("both clusters listen at %s", first)
	}
}

// sleeper is a system whose writes take a known time.
type sleeper struct {
	name string
	put  time.Duration
}

func (s *sleeper) Name() string                           { return s.name }
func (s *sleeper) Start(context.Context) error            { return nil }
func (s *sleeper) Stop()                                  {}
func (s *sleeper) Client(context.Context) (client, error) { return client{Store: s}, nil }
func (s *sleeper) Do(context.Context, *workload.Op) runner.Outcome {
	time.Sleep(s.put)
	return runner.Outcome{}
}
