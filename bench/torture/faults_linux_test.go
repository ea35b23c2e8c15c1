package torture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/bpf"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/journal"
	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/shard/server"
)

// victim is the node that all faults of the test are injected into, and marker a file that stands
// on every disk.
const (
	victim = 1
	marker = "marker"
)

// effects are all that is seen from outside while a fault is injected into n1.
var effects = map[Kind][]string{
	Kill:        {"n1 is another process"},
	KillAll:     {"n0 is another process", "n1 is another process", "n2 is another process"},
	PowerCut:    {"n0 is another process", "n1 is another process", "n2 is another process"},
	Stop:        {"n1 is another process"},
	Wipe:        {"n1 is another process", "n1's disk is empty"},
	Roll:        {"n0 is another process", "n1 is another process", "n2 is another process"},
	KillLeaders: nil, // the leaders are other processes, see the test
	Pause:       {"n1 stands still"},
	FillLog:     {"n1 stands still", "n1 stands still for long"},
	Slow:        {"n1 stands still", "n1 stands still now and then"},
	Starve:      {"n1 is held back"},
	CutOff:      {"clients-n1", "n0-n1", "n1-clients", "n1-n0", "n1-n2", "n2-n1"},
	CutOut:      {"n1-clients", "n1-n0", "n1-n2"},
	CutIn:       {"clients-n1", "n0-n1", "n2-n1"},
	Split:       {"clients-n1", "n0-n1", "n0-n2", "clients-n2", "n1-clients", "n1-n0", "n2-clients", "n2-n0"},
	Flap:        {"clients-n1", "n0-n1", "n1-clients", "n1-n0", "n1-n2", "n2-n1", "what is cut changes again and again"},
	NoUDP:       {"n1 takes no UDP"},
	NoTCP:       {"n1 takes no TCP"},
	Loss:        {"packets are dropped"},
	Corrupt:     {"packets are changed"},
	Repeat:      {"packets are repeated"},
	Late:        {"packets are late"},
	Clock:       {"n1 has another time", "n1 says that its clock was set"},
	Drift:       {"n1's clocks gain"},
	Full:        {"n1's disk is full", "six ways are cut"},
	Short:       {"n1 is another process", "n1's disk is short"},
	DeadDisk:    {"n1 is another process", "n1's disk fails"},
	Damage:      {"n0 is another process", "n1 has mended a damage", "n1 is another process", "n2 is another process"},
	Offload:     {"n1's offload is switched"},
	Clients:     {"clients are killed"},
}

// glimpses are effects that last for a moment, so that they may be seen or not.
var glimpses = map[Kind]string{PowerCut: "n1's disk fails", Short: "n1's disk is full", Full: "n1's disk is short"}

// Each fault has its own effects and no others, and afterwards the cluster recovers. Without a
// fault there are no effects.
func TestFaults(t *testing.T) {
	if os.Getenv("ANODE_BPF_REQUIRED") != "1" {
		t.Skip("make bpf-test does it")
	}
	if err := bpf.Probe(); err != nil || os.Getuid() != 0 {
		t.Fatalf("as root: %v", err)
	}
	n := observedLab(t)
	if seen := n.watched(t, func(ctx context.Context) error { wait.Sleep(ctx, time.Second); return nil }); len(seen) != 0 {
		t.Fatalf("in peace is seen: %q", seen)
	}
	for _, k := range Kinds() {
		for factor := time.Duration(1); ; factor *= 2 { // a busy machine needs more time to show the effects
			seen, want := n.effectsOf(t, k, factor)
			if err := n.heal(t.Context()); err != nil {
				t.Fatalf("%s: %v", k, err)
			}
			if err := rest(t.Context(), n.lab, restTime); err != nil {
				t.Fatalf("%s: %v", k, err)
			}
			n.awaitRecovery(t, k)
			if slices.Equal(seen, want) {
				break
			}
			if factor == 8 {
				t.Errorf("%s: what is seen is %q, and not %q", k, seen, want)
				break
			}
		}
	}
	if errs := n.failures(); len(errs) != 0 {
		t.Errorf("%q", errs)
	}
}

// effectsOf injects a fault, which lasts some times longer than usual. It returns the effects that
// were seen and those that the fault should have.
func (s *observer) effectsOf(t *testing.T, k Kind, factor time.Duration) (seen, want []string) {
	t.Helper()
	f := Fault{Kind: k, For: 400 * time.Millisecond, Victim: Victim{Role: Any, Index: victim},
		Degree: 0.9, Part: len(families) - 1}
	want = slices.Sorted(slices.Values(effects[k]))
	switch k {
	case KillLeaders:
		want = s.otherLeaders(t)
	case Slow, Starve:
		f.Degree = 0
	case Flap:
		f.For = 1500 * time.Millisecond
	case Split:
		f.Part = 0b1001 // n0 and the clients are one side
	case Offload:
		f.Part = 0
	case Drift:
		f.Part = 2
	case Full:
		f.For = 1500 * time.Millisecond
	case Short:
		f.Degree, f.Part = 0.3, 1
	case Damage:
		f.Part = 1
		s.writeTwice(t)
	}
	f.For *= factor
	seen = s.watched(t, func(ctx context.Context) error {
		done, err := s.carryOut(ctx, f)
		if k == Damage {
			s.awaitRecovery(t, k)
		}
		if !done && err == nil {
			err = fmt.Errorf("it is skipped")
		}
		return err
	})
	if k == Full { // who leads, and is cut off, is chance
		ways := len(seen)
		seen = slices.DeleteFunc(seen, func(what string) bool { return strings.Contains(what, "-") })
		if ways-len(seen) == 6 {
			seen = append(seen, "six ways are cut")
		}
		slices.Sort(seen)
	}
	return slices.DeleteFunc(seen, func(what string) bool { return what == glimpses[k] }), want
}

// writeTwice writes until the victim has records in a journal and in its node log.
func (s *observer) writeTwice(t *testing.T) {
	t.Helper()
	for deadline := time.Now().Add(recoverTime); time.Now().Before(deadline); wait.Sleep(t.Context(), 50*time.Millisecond) {
		if out, err := s.lab.Command(t.Context(), s.lab.Program(), "put", "k", time.Now().String()).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if twice, _, _ := journal.Copies(s.lab.DataDir(victim)); len(twice) > 0 { // files may change meanwhile
			return
		}
	}
	t.Fatal("no record is in two files")
}

// awaitRecovery waits until all nodes count as recovered. Until then the next fault would leave out
// other nodes.
func (s *observer) awaitRecovery(t *testing.T, after Kind) {
	t.Helper()
	deadline := time.Now().Add(recoverTime)
	for i := range s.lab.Nodes() {
		for ; s.isRecovering(i); wait.Sleep(t.Context(), 10*time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%s: n%d is not ready again", after, i)
			}
		}
	}
}

// observer is a nemesis that records the effects of its faults.
type observer struct {
	*nemesis
	killed bool

	mu    sync.Mutex
	seen  map[string]bool
	stood time.Time // since when the victim stands still
	halts int
	cuts  []string // that were seen last
	turns int
}

func observedLab(t *testing.T) *observer {
	t.Helper()
	clocks := newClocks(filepath.Join(t.TempDir(), "clocks"))
	if err := os.Mkdir(clocks.dir, 0o700); err != nil {
		t.Fatal(err)
	}
	l := diskLab(t, "s", netns.Config{Durability: server.Sync, Offload: offload.On,
		Env: []string{clocksVariable + "=" + clocks.dir}}, "torture")
	s := &observer{}
	var err error
	if s.nemesis, err = newNemesis(l, &Plan{Replicas: 3, Shards: 2, Way: KernelToggled, Durability: server.Sync}, clocks, t.Logf); err != nil {
		t.Fatal(err)
	}
	s.killClients = func() { s.killed = true }
	t.Cleanup(func() { _ = s.faults.Close() })
	return s
}

// watched looks while something is done, and tells what was seen.
func (s *observer) watched(t *testing.T, do func(context.Context) error) []string {
	t.Helper()
	s.seen, s.killed, s.halts, s.turns, s.cuts, s.stood = map[string]bool{}, false, 0, 0, nil, time.Time{}
	for i := range s.lab.Nodes() {
		if err := os.WriteFile(filepath.Join(s.lab.DataDir(i), marker), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	before, nodes, log := s.packets(t), s.lab.Nodes(), len(s.log(t))
	looking, stop := context.WithCancel(t.Context())
	var eyes sync.WaitGroup
	for every, look := range map[time.Duration]func(){3 * time.Millisecond: s.lookAtProcess, 15 * time.Millisecond: s.lookAtNetwork, 40 * time.Millisecond: s.lookAtOffload} {
		eyes.Go(func() {
			for ; looking.Err() == nil; wait.Sleep(looking, every) {
				look()
			}
		})
	}
	if err := do(t.Context()); err != nil {
		t.Error(err)
	}
	wait.Sleep(t.Context(), 200*time.Millisecond) // clocks are read now and then
	stop()
	eyes.Wait()
	s.lookAtProcess()
	for i, n := range s.lab.Nodes() {
		s.seen[n.Name+" is another process"] = *n.Process != *nodes[i].Process
	}
	after := s.packets(t)
	s.seen["packets are dropped"] = after.Dropped > before.Dropped
	s.seen["packets are changed"] = after.Corrupted > before.Corrupted
	s.seen["packets are repeated"] = after.Duplicated > before.Duplicated && after.Replayed > before.Replayed
	s.seen["packets are late"] = after.Delayed > before.Delayed
	s.seen["n1 says that its clock was set"] = strings.Contains(s.log(t)[log:], "the wall clock of this host was set")
	s.seen["n1 has mended a damage"] = strings.Contains(s.log(t)[log:], "the node log had")
	s.seen["clients are killed"] = s.killed
	s.seen["n1 stands still now and then"] = s.halts > 3
	s.seen["what is cut changes again and again"] = s.turns > 3
	if _, err := os.Stat(filepath.Join(s.lab.DataDir(victim), marker)); os.IsNotExist(err) {
		s.seen["n1's disk is empty"] = true
	}
	maps.DeleteFunc(s.seen, func(_ string, seen bool) bool { return !seen })
	return slices.Sorted(maps.Keys(s.seen))
}

func (s *observer) packets(t *testing.T) netns.Count {
	t.Helper()
	n, err := s.faults.Count(nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// otherLeaders is what is seen when all nodes that lead a shard now are killed.
func (s *observer) otherLeaders(t *testing.T) (all []string) {
	nodes := look(t.Context(), s.lab)
	for g := range s.plan.Shards {
		all = append(all, fmt.Sprintf("n%d is another process", leaderOf(nodes, g)))
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func (s *observer) log(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(s.lab.LogFile(victim))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func (s *observer) see(what string, seen bool) {
	if seen {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.seen[what] = true
	}
}

func (s *observer) lookAtProcess() {
	pid := s.lab.Nodes()[victim].Process.PID
	read := func(format string, args ...any) string {
		b, _ := os.ReadFile(fmt.Sprintf(format, args...)) // a process that has gone tells nothing
		return string(b)
	}
	stat := read("/proc/%d/stat", pid)
	still := strings.HasPrefix(stat[strings.LastIndexByte(stat, ')')+1:], " T")
	s.see("n1 stands still", still)
	switch {
	case still && s.stood.IsZero():
		s.stood = time.Now()
		s.halts++
	case still:
		s.see("n1 stands still for long", time.Since(s.stood) > fillLogTime-100*time.Millisecond)
	default:
		s.stood = time.Time{}
	}
	s.see("n1 is held back", strings.Contains(read("/proc/%d/cgroup", pid), "/anode-lab-"))
	clock := read("%s/%d", s.clocks.dir, pid)
	s.see("n1 has another time", clock != "" && !strings.Contains(clock, `"Wall":0,`))
	s.see("n1's clocks gain", clock != "" && !strings.Contains(clock, `"WallDrift":0,`))
	var disk unix.Statfs_t
	if unix.Statfs(s.lab.DataDir(victim), &disk) == nil {
		s.see("n1's disk is full", disk.Bavail == 0)
		s.see("n1's disk is short", disk.Bavail > 0 && disk.Bavail < disk.Blocks/16)
	}
	_, err := os.ReadFile(filepath.Join(s.lab.DataDir(victim), marker))
	s.see("n1's disk fails", errors.Is(err, unix.EIO))
}

// lookAtNetwork reads the rules of the bridge and of the victim's firewall. That they bite is
// tested where they are made.
func (s *observer) lookAtNetwork() {
	rules := func(member, table string) string {
		name := fmt.Sprintf("anode-lab-s%d-%s", os.Getpid(), member)
		out, _ := exec.Command("ip", append([]string{"netns", "exec", name, "nft", "list", "table"}, strings.Fields(table)...)...).Output() // there may be no such table
		return string(out)
	}
	var cuts []string
	for line := range strings.Lines(rules("hub", "bridge anode_lab")) {
		if f := strings.Split(line, `"`); len(f) == 5 && strings.Contains(line, "drop") {
			s.see(f[1]+"-"+f[3], true)
			cuts = append(cuts, line)
		}
	}
	slices.Sort(cuts)
	if !slices.Equal(cuts, s.cuts) {
		s.cuts = cuts
		s.turns++
	}
	firewall := rules("n1", "inet anode_lab")
	s.see("n1 takes no UDP", strings.Contains(firewall, "udp drop"))
	s.see("n1 takes no TCP", strings.Contains(firewall, "tcp drop"))
}

func (s *observer) lookAtOffload() {
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	status, err := s.lab.Status(ctx, victim)
	for i := 0; err == nil && i < len(status.Replicas); i++ {
		r := &status.Replicas[i] // it may not have started yet
		s.see("n1's offload is switched", r.Error == "" && r.Offload.Wanted == replica.NoOffloads)
	}
}
