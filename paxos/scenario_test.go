package paxos

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/anodekv/anode/internal/wire"
)

// TestScenarios runs the scenarios in testdata/scenarios. They consist of these commands. R is the
// number of a replica, and a LINK is "R->R", where * stands for any replica.
//
//	group N [batch=bytes] [window=ops] [burst=entries] [keep=entries] [lease=ms] [drift=ppm] [cold|new]
//	                          start N replicas, of which 0 serves; with cold, none does yet; with new,
//	                          the disks are new
//	propose R command...      propose commands to a replica, and process Ready once
//	record R command...       propose transactions to a replica, see proposals_test.go
//	read R ticket             request a read, and process Ready
//	deliver [LINK] [KIND] [op=N] [first] [copy] [backwards]     deliver the matching messages
//	drop [same]               lose them
//	hold [same]               hold them back from deliver, stabilize and run
//	release [same]            put them back into the network
//	stabilize                 deliver until the network is empty
//	tick [R] [for=ms]         advance the time, and then call Tick once, on R or on all replicas
//	run for=ms                advance the time and deliver all messages, every 5 ms
//	crash R / restart R       stop R, which keeps only its disk / start it again
//	wipe R / accept-loss R    crash R and replace its disk / accept the loss of the group at R
//	cut LINK / heal           lose all messages on the link / repair all links
//	partition R R             cut the links between these replicas and the others
//	offload-on R / offload-off R   the offload of R takes Accepts / passes everything on
//	hold-drain R / drain R    delay the drain after a fence / do it
//	lease R ms                R grants leases of this length after its next start
//	clock R too-fast=n / too-slow=n   change the rate of the clock of R by n thousandths
//	state / log R / pool / ignored R
//
// deliver, drop, hold and release print each message, followed by the messages that it causes,
// indented. stabilize and run print only events at the replicas. With the argument quiet a command
// prints nothing. changes_scenario_test.go has the commands for changes of members.
func TestScenarios(t *testing.T) {
	paths, err := filepath.Glob("testdata/scenarios/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no scenarios: %v", err)
	}
	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".txt"), func(t *testing.T) { runScenario(t, path) })
	}
}

func runScenario(t testing.TB, path string) {
	s := &scenario{}
	datadriven.RunTestAny(t, path, func(t testing.TB, d *datadriven.TestData) string {
		out := s.do(t, d)
		if s.group != nil && s.auditor.err != nil {
			t.Fatalf("%s: %s: %v", d.Pos, d.Cmd, s.auditor.err)
		}
		return out
	})
}

// scenario is a group whose messages are delivered only on command.
type scenario struct {
	*group
	pool, held []packet
	cuts       map[[2]ReplicaID]bool
	out        strings.Builder
	indent     string
	script     changeScript
}

var scenarioCommands = map[string]func(*scenario, *arguments){
	"group": (*scenario).begin, "propose": (*scenario).propose, "record": (*scenario).record, "read": (*scenario).read,
	"deliver": (*scenario).deliver, "drop": (*scenario).drop, "hold": (*scenario).hold, "release": (*scenario).release,
	"stabilize": (*scenario).stabilize, "tick": (*scenario).tick, "run": (*scenario).run,
	"crash": (*scenario).crash, "restart": (*scenario).restart, "wipe": (*scenario).wipe, "accept-loss": (*scenario).acceptLoss,
	"cut": (*scenario).cut, "heal": (*scenario).heal, "partition": (*scenario).partition,
	"offload-on": (*scenario).offloadOn, "offload-off": (*scenario).offloadOff, "hold-drain": (*scenario).holdDrain, "drain": (*scenario).drain,
	"lease": (*scenario).setLease, "clock": (*scenario).setClock,
	"nodes": (*scenario).nodes, "plan": (*scenario).plan, "stall": (*scenario).stall, "withhold": (*scenario).withhold,
	"on-entry": (*scenario).onEntry, "mend": (*scenario).mend, "kill": (*scenario).killHost, "power-cut": (*scenario).powerCut, "publish": (*scenario).publish,
	"state": (*scenario).state, "log": (*scenario).log, "pool": (*scenario).listPool, "ignored": (*scenario).ignoredAt,
}

func (s *scenario) do(t testing.TB, d *datadriven.TestData) string {
	command, ok := scenarioCommands[d.Cmd]
	if !ok {
		t.Fatalf("%s: no command %q", d.Pos, d.Cmd)
	}
	a := &arguments{t: t, d: d}
	s.out.Reset()
	s.indent = ""
	command(s, a)
	a.finish()
	if s.out.Len() == 0 || d.HasArg("quiet") {
		return "ok"
	}
	return s.out.String()
}

func (s *scenario) printf(format string, args ...any) {
	fmt.Fprintf(&s.out, s.indent+format+"\n", args...)
}

func (s *scenario) begin(a *arguments) {
	limits := DefaultLimits()
	limits.BatchBytes = a.number("batch", limits.BatchBytes)
	limits.BatchCommands = a.number("batch-commands", limits.BatchCommands)
	limits.Window = a.number("window", limits.Window)
	limits.Burst = a.number("burst", limits.Burst)
	limits.KeepEntries = a.number("keep", limits.KeepEntries)
	timing := DefaultTiming()
	timing.Lease = Duration(a.number("lease", 0)) * wire.Millisecond
	timing.DriftPPM = a.number("drift", timing.DriftPPM)
	n := int(a.replica())
	s.group = newGroup(n, 1, timing, limits)
	s.carry = func(p packet) { s.pool = append(s.pool, p) }
	s.pool, s.held, s.cuts = nil, nil, map[[2]ReplicaID]bool{}
	switch {
	case a.flag("new"):
		s.group.logf = s.printf
		s.loud(s.startAll)
		return
	case a.flag("cold"):
		s.startFormed()
	default:
		s.startFormed()
		s.runFor(20 * wire.Millisecond)
	}
	s.group.logf = s.printf
}

// loud prints the frames that are sent while f runs.
func (s *scenario) loud(f func()) {
	s.logSent = s.printf
	f()
	s.logSent = nil
}

func (s *scenario) propose(a *arguments) {
	h := s.host(a)
	for _, c := range a.rest() {
		if err := s.group.propose(h, c); err != nil {
			s.printf("%v", err)
		}
	}
	s.loud(func() { s.carryOut(h) })
}

func (s *scenario) read(a *arguments) {
	h := s.host(a)
	if err := s.group.read(h, uint64(a.replica())); err != nil {
		s.printf("%v", err)
	}
	s.loud(func() { s.carryOut(h) })
}

func (s *scenario) deliver(a *arguments) {
	copies := a.flag("copy")
	backwards := a.flag("backwards")
	chosen := s.pick(a, &s.pool)
	if copies {
		s.pool = append(s.pool, chosen...)
	}
	if backwards {
		slices.Reverse(chosen)
	}
	s.loud(func() {
		for _, p := range chosen {
			s.hand(p)
		}
	})
}

// hand delivers one packet and prints the resulting messages, indented.
func (s *scenario) hand(p packet) {
	if s.logSent != nil {
		s.printf("%s%s", describe(p.from, p.to, &p.frame), s.fate(p))
		s.indent = "  "
		defer func() { s.indent = "" }()
	}
	if s.fate(p) == "" {
		s.group.deliver(p)
	}
}

// fate returns why a packet will not arrive, or nothing.
func (s *scenario) fate(p packet) string {
	switch {
	case s.cuts[[2]ReplicaID{p.from, p.to}]:
		return ", lost on the link"
	case s.hosts[p.to].core == nil:
		return ", nobody there"
	}
	return ""
}

func (s *scenario) drop(a *arguments) {
	for _, p := range s.pick(a, &s.pool) {
		s.printf("%s, lost", describe(p.from, p.to, &p.frame))
	}
}

func (s *scenario) hold(a *arguments) {
	for _, p := range s.pick(a, &s.pool) {
		s.printf("%s, held back", describe(p.from, p.to, &p.frame))
		s.held = append(s.held, p)
	}
}

func (s *scenario) release(a *arguments) {
	for _, p := range s.pick(a, &s.held) {
		s.printf("%s, under way again", describe(p.from, p.to, &p.frame))
		s.pool = append(s.pool, p)
	}
}

func (s *scenario) stabilize(*arguments) { s.settle() }

// settleLimit is far above what any scenario needs. It ends an endless exchange of messages.
const settleLimit = 10000

func (s *scenario) settle() {
	for range settleLimit {
		if len(s.pool) == 0 {
			return
		}
		p := s.pool[0]
		s.pool = s.pool[1:]
		s.hand(p)
	}
	s.auditor.demand(false, "the messages of the group do not come to an end")
}

func (s *scenario) tick(a *arguments) {
	who := a.replicas()
	s.now = s.now.Add(Duration(a.number("for", 0)) * wire.Millisecond)
	s.loud(func() {
		for _, h := range s.hosts {
			if len(who) == 0 || slices.Contains(who, h.id) {
				s.group.tick(h)
			}
		}
	})
}

func (s *scenario) run(a *arguments) { s.runFor(Duration(a.number("for", 0)) * wire.Millisecond) }

func (s *scenario) runFor(d Duration) {
	const step = 5 * wire.Millisecond
	for end := s.now.Add(d); s.now < end; {
		if s.now = s.now.Add(step); s.named {
			s.tendNodes()
		}
		for _, h := range s.hosts {
			s.group.tick(h)
		}
		s.settle()
	}
}

func (s *scenario) crash(a *arguments) { s.group.crash(s.host(a)) }

func (s *scenario) restart(a *arguments) {
	h := s.host(a)
	s.loud(func() { s.start(h) })
}

func (s *scenario) cut(a *arguments) {
	from, to := a.link()
	s.cutAll(from, to)
}

func (s *scenario) cutAll(from, to []ReplicaID) {
	for _, x := range from {
		for _, y := range to {
			s.cuts[[2]ReplicaID{x, y}] = true
		}
	}
}

func (s *scenario) heal(*arguments) { clear(s.cuts) }

func (s *scenario) partition(a *arguments) { s.separate(a.replicas()) }

func (s *scenario) separate(inside []ReplicaID) {
	var outside []ReplicaID
	for _, h := range s.hosts {
		if !slices.Contains(inside, h.id) {
			outside = append(outside, h.id)
		}
	}
	s.cutAll(inside, outside)
	s.cutAll(outside, inside)
}

func (s *scenario) offloadOn(a *arguments) {
	h := s.host(a)
	h.offload.willing = func() bool { return true }
	s.arm(h) // now it records proposals, too
}

func (s *scenario) offloadOff(a *arguments) { s.host(a).offload.willing = nil }

func (s *scenario) holdDrain(a *arguments) { s.host(a).offload.held = true }

func (s *scenario) drain(a *arguments) {
	h := s.host(a)
	h.offload.held = false
	s.loud(func() {
		if h.offload.awaited {
			s.finishFence(h)
		} else {
			s.group.drain(h)
		}
		s.carryOut(h)
	})
}

func (s *scenario) state(*arguments) {
	for _, h := range s.hosts {
		s.printf("%s", h.summary())
	}
}

func (s *scenario) log(a *arguments) {
	h := s.host(a)
	state := h.core.State()
	for op := state.Base + 1; op <= state.Last; op++ {
		mark := ""
		if op <= state.Chosen {
			mark = " chosen"
		}
		s.printf("%d %s%s", opName(op), commands(h.core.Body(op)), mark)
	}
}

func (s *scenario) listPool(*arguments) {
	for _, p := range s.pool {
		s.printf("%s", describe(p.from, p.to, &p.frame))
	}
	for _, p := range s.held {
		s.printf("%s, held back", describe(p.from, p.to, &p.frame))
	}
}

func (s *scenario) ignoredAt(a *arguments) {
	for reason, n := range s.host(a).core.Ignored() {
		if n > 0 {
			s.printf("%v: %d", Reason(reason), n)
		}
	}
}

func (s *scenario) host(a *arguments) *host {
	id := a.replica()
	if int(id) >= s.n {
		a.t.Fatalf("%s: no replica %d", a.d.Pos, id)
	}
	return s.hosts[id]
}

// pick removes the matching packets from a pool and returns them.
func (s *scenario) pick(a *arguments, pool *[]packet) (picked []packet) {
	from, to := a.link()
	op, first := a.number("op", -1), a.flag("first")
	kinds := a.rest()
	keep := (*pool)[:0:0]
	for _, p := range *pool {
		fits := slices.Contains(from, p.from) && slices.Contains(to, p.to) &&
			(op < 0 || p.frame.Op == Op(op)) && !(first && len(picked) > 0) &&
			(len(kinds) == 0 || slices.Contains(kinds, p.frame.Kind.String()))
		if fits {
			picked = append(picked, p)
		} else {
			keep = append(keep, p)
		}
	}
	*pool = keep
	return picked
}

// arguments has the arguments of a command. Those that the command does not use are errors.
type arguments struct {
	t    testing.TB
	d    *datadriven.TestData
	used [64]bool
}

func (a *arguments) finish() {
	for i, arg := range a.d.CmdArgs {
		if !a.used[i] && arg.Key != "quiet" {
			a.t.Fatalf("%s: %s does not know %q", a.d.Pos, a.d.Cmd, arg.Key)
		}
	}
}

// take returns the first unused argument that fits.
func (a *arguments) take(fits func(datadriven.CmdArg) bool) (datadriven.CmdArg, bool) {
	for i, arg := range a.d.CmdArgs {
		if !a.used[i] && fits(arg) {
			a.used[i] = true
			return arg, true
		}
	}
	return datadriven.CmdArg{}, false
}

func (a *arguments) flag(name string) bool {
	_, ok := a.take(func(c datadriven.CmdArg) bool { return c.Key == name && len(c.Vals) == 0 })
	return ok
}

func (a *arguments) number(name string, otherwise int) int {
	c, ok := a.take(func(c datadriven.CmdArg) bool { return c.Key == name && len(c.Vals) == 1 })
	if !ok {
		return otherwise
	}
	n, err := strconv.Atoi(c.Vals[0])
	if err != nil {
		a.t.Fatalf("%s: %v", a.d.Pos, err)
	}
	return n
}

func isNumber(c datadriven.CmdArg) bool {
	_, err := strconv.Atoi(c.Key)
	return err == nil && len(c.Vals) == 0
}

func (a *arguments) replica() ReplicaID {
	c, ok := a.take(isNumber)
	if !ok {
		a.t.Fatalf("%s: %s wants a number", a.d.Pos, a.d.Cmd)
	}
	n, _ := strconv.Atoi(c.Key)
	return ReplicaID(n)
}

func (a *arguments) replicas() (all []ReplicaID) {
	for {
		c, ok := a.take(isNumber)
		if !ok {
			return all
		}
		n, _ := strconv.Atoi(c.Key)
		all = append(all, ReplicaID(n))
	}
}

// link returns the ends of a link "R->R". Without one it returns all links.
func (a *arguments) link() (from, to []ReplicaID) {
	c, ok := a.take(func(c datadriven.CmdArg) bool { return strings.Contains(c.Key, "->") })
	if !ok {
		c.Key = "*->*"
	}
	x, y, _ := strings.Cut(c.Key, "->")
	return a.ends(x), a.ends(y)
}

func (a *arguments) ends(s string) []ReplicaID {
	if s != "*" {
		n, err := strconv.Atoi(s)
		if err != nil {
			a.t.Fatalf("%s: a link is written R->R: %v", a.d.Pos, err)
		}
		return []ReplicaID{ReplicaID(n)}
	}
	all := make([]ReplicaID, wire.MaxReplicas)
	for i := range all {
		all[i] = ReplicaID(i)
	}
	return all
}

// rest returns the unused words.
func (a *arguments) rest() (words []string) {
	for {
		c, ok := a.take(func(c datadriven.CmdArg) bool { return len(c.Vals) == 0 && c.Key != "quiet" })
		if !ok {
			return words
		}
		words = append(words, c.Key)
	}
}
