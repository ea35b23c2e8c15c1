package leader

import (
	"bytes"
	"fmt"
	"math/rand"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/leader/times"
	"github.com/anodekv/anode/txn/participant"
	"github.com/anodekv/anode/txn/route"
	"github.com/anodekv/anode/txn/topology"
	"github.com/anodekv/anode/txn/twopc"
)

// powerCut is a random history of some shards, each of which loses another part of its end. Then
// their leaders talk with each other until all of them serve and nothing is prepared.
type powerCut struct {
	r      *rand.Rand
	now    wire.Time
	shards []*cutShard
	txns   []*transfer
	// oldest is the time of the oldest entry that was lost.
	oldest txn.Timestamp
	until  int // the first transaction that is not finished everywhere
	// running shards keep running. They lose nothing.
	running    int
	generation wire.Generation
	view       wire.View
}

// cutShard is a shard with its log, which is a list of single commands.
type cutShard struct {
	id    wire.ShardID
	key   string // a hash tag of this shard
	state *participant.State
	log   []loggedCommand
	safe  int // how many of them no power loss takes
	dead  int // the step from which on the shard is down, or 0
	*Leader
}

// loggedCommand is a command, or the beginning of a generation.
type loggedCommand struct {
	at      txn.Timestamp
	command []byte
	begins  wire.Generation
}

// transfer is a transaction that writes one key of its own in each of its shards.
type transfer struct {
	id      txn.ID
	members []twopc.Member
	votes   int
	time    txn.Timestamp // of the latest vote
	applied int
}

func newPowerCut(seed int64) *powerCut { return newPowerCutAt(seed, feature.Newest) }

func newPowerCutAt(seed int64, level wire.Level) *powerCut {
	p := &powerCut{r: rand.New(rand.NewSource(seed)), now: 1 << 40, oldest: twopc.Never}
	n := 2 + p.r.Intn(4)
	for g := range n {
		s := &cutShard{id: wire.ShardID(g), state: participant.New(participant.Config{Shard: wire.ShardID(g), Map: topology.NewMap(uint32(n))})}
		for i := 0; s.key == ""; i++ {
			if key := fmt.Sprintf("{%d}", i); topology.NewMap(uint32(n)).Of([]byte(key)) == topology.ID(g) {
				s.key = key
			}
		}
		p.shards = append(p.shards, s)
		s.apply(txn.Timestamp(p.now), participant.Encode(wire.KindLevel, enc(&twopc.Level{To: level})))
		s.apply(txn.Timestamp(p.now), participant.Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: me, First: 1})))
		s.safe = len(s.log)
	}
	return p
}

func (s *cutShard) apply(at txn.Timestamp, command []byte) participant.Result {
	s.log = append(s.log, loggedCommand{at: at, command: command})
	return s.state.Apply(s.state.Applied()+1, at, [][]byte{command}, nil)[0]
}

// begin begins a generation with the present state.
func (s *cutShard) begin(at txn.Timestamp, g wire.Generation) {
	s.log = append(s.log, loggedCommand{at: at, begins: g})
	s.state.RestoreCopy(g.Base()+1, nil)
}

// play writes the history. Each step takes a millisecond.
func (p *powerCut) play() {
	type step struct {
		shard *cutShard
		of    *transfer
		vote  bool
	}
	var open []step
	steps := 30 + p.r.Intn(200)
	for i := range p.shards {
		if p.r.Intn(8) == 0 {
			p.shards[i].dead = 1 + p.r.Intn(steps)
		}
	}
	for now := range steps {
		p.now = p.now.Add(wire.Millisecond)
		up := slices.DeleteFunc(slices.Clone(p.shards), func(s *cutShard) bool { return s.dead > 0 && now >= s.dead })
		var can []int
		for i := range open {
			if slices.Contains(up, open[i].shard) {
				can = append(can, i)
			}
		}
		if len(up) > 0 && (len(can) == 0 || p.r.Intn(10) < 3) {
			t := &transfer{id: tid(uint64(len(p.txns) + 1))}
			p.txns = append(p.txns, t)
			for _, i := range p.r.Perm(len(up))[:1+p.r.Intn(len(up))] {
				t.members = append(t.members, twopc.Member{Shard: up[i].id, Session: 2})
				open = append(open, step{up[i], t, true})
			}
			slices.SortFunc(t.members, func(a, b twopc.Member) int { return int(a.Shard) - int(b.Shard) })
			continue
		}
		if len(can) == 0 {
			continue
		}
		i := can[p.r.Intn(len(can))]
		s := open[i]
		open = slices.Delete(open, i, i+1)
		if !s.vote {
			s.shard.apply(txn.Timestamp(p.now), s.of.commit())
			s.of.applied++
			continue
		}
		s.of.time = max(s.of.time, s.shard.apply(txn.Timestamp(p.now), p.prepare(s.of, s.shard)).Time)
		if s.of.votes++; s.of.votes == len(s.of.members) {
			for _, m := range s.of.members {
				open = append(open, step{p.shards[m.Shard], s.of, false})
			}
		}
	}
}

// prepare returns the Prepare of a shard. Its low-water mark lets the shard forget what all
// participants have applied.
func (p *powerCut) prepare(t *transfer, s *cutShard) []byte {
	for p.until < len(p.txns) && p.txns[p.until].applied == len(p.txns[p.until].members) {
		p.until++
	}
	mark := min(uint64(p.until+1), t.id.Seq)
	return participant.Encode(wire.KindPrepare, enc(&twopc.Prepare{ID: t.id, LowWater: mark, Members: t.members, Work: writes(s.keyOf(t)), Secrets: hashes}))
}

func (s *cutShard) keyOf(t *transfer) string { return fmt.Sprint(s.key, t.id.Seq) }

func (t *transfer) commit() []byte {
	return participant.Encode(wire.KindCommit, enc(&twopc.Commit{ID: t.id, Time: t.time, Secret: ours.commit}))
}

// cut removes up to 15 entries from the end of each log, and begins a generation with the rest. The
// disks have what was left by an earlier power loss.
func (p *powerCut) cut() {
	p.generation++
	for _, s := range p.shards[:p.running] {
		s.Leader = New(&s.state.Reader, Config{})
	}
	for _, s := range p.shards[p.running:] {
		kept := max(s.safe, len(s.log)-p.r.Intn(16))
		if kept < len(s.log) {
			p.oldest = min(p.oldest, s.log[kept].at)
		}
		log := s.log[:kept]
		s.state = participant.New(participant.Config{Shard: s.id, Map: topology.NewMap(uint32(len(p.shards)))})
		s.log = nil
		for _, c := range log {
			if c.begins > 0 {
				s.begin(c.at, c.begins)
			} else {
				s.apply(c.at, c.command)
			}
		}
		s.safe = kept
		s.begin(txn.Timestamp(p.now), p.generation)
		s.Leader = New(&s.state.Reader, Config{})
	}
	p.now = p.now.Add(wire.Second)
}

// settle runs the leaders. They begin one after the other, and some of them are replaced meanwhile.
// Clients retransmit the commits that they have decided. The result says who is not done after some
// iterations.
func (p *powerCut) settle(turns int) (busy string) {
	for turn := range turns {
		p.now = p.now.Add(2 * wire.Millisecond)
		busy = ""
		for i, s := range p.shards {
			s.SetTime(p.now, txn.Timestamp(p.now))
			if begins := 1 + i*p.r.Intn(10); turn < 50 && (s.view == 0 && turn >= begins || s.view > 0 && p.r.Intn(40) == 0) {
				p.view++
				s.Follow(p.view)
				s.Lead(p.now, p.view)
			}
			s.Tick(p.now)
			if t := p.txns[p.r.Intn(len(p.txns))]; t.votes == len(t.members) {
				s.Request(p.now, alice, wire.KindCommit, t.commit()[1:])
			}
			p.deliver(s)
			if s.role != leading || len(s.state.Prepared()) > 0 {
				busy = fmt.Sprintf("shard %d: role %d, prepared %v", i, s.role, s.state.Prepared())
			}
		}
		if busy == "" && turn > 100 {
			return ""
		}
	}
	return busy
}

// deliver applies what a leader proposes, and delivers what it sends to the others.
func (p *powerCut) deliver(s *cutShard) {
	r := s.Ready()
	var commands [][]byte
	for _, c := range r.Propose {
		commands = append(commands, bytes.Clone(c))
	}
	asked, replies := slices.Clone(r.Ask), []Reply{}
	for _, a := range r.Replies {
		replies = append(replies, Reply{a.To, a.Kind, bytes.Clone(a.Body), a.Ticket})
	}
	for _, c := range commands {
		s.log = append(s.log, loggedCommand{at: txn.Timestamp(p.now), command: c})
		s.Applied(s.state.Apply(s.state.Applied()+1, txn.Timestamp(p.now), [][]byte{c}, s.Decoded([][]byte{c})))
	}
	for _, m := range asked {
		to := p.shards[m.To.Shard]
		if m.Kind == wire.KindInquiry {
			to.Inquiry(p.now, s.addr(), m.Body)
		} else {
			to.RollbackInquiry(p.now, s.addr(), m.Body)
		}
	}
	for _, a := range replies {
		if a.To == alice {
			continue
		}
		to := p.shards[a.To.Port()]
		if a.Kind == wire.KindInquiryReply {
			to.InquiryReply(p.now, route.Target{Shard: s.id}, a.Body)
		} else {
			to.RollbackReply(p.now, route.Target{Shard: s.id}, a.Body)
		}
	}
}

func (s *cutShard) addr() wire.Addr {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 0, 2, 1}), uint16(s.id))
}

// judge returns what is wrong in the end: a transaction that is there in part, or one that is lost
// although everything that was lost is newer.
func (p *powerCut) judge() string {
	for _, t := range p.txns {
		there := 0
		for _, m := range t.members {
			if s := p.shards[m.Shard]; s.state.Value([]byte(s.keyOf(t))).Found {
				there++
			}
		}
		switch {
		case there != 0 && there != len(t.members):
			return fmt.Sprintf("%v is in %d of %d shards", t.id, there, len(t.members))
		case there == 0 && t.votes == len(t.members) && t.time < p.oldest:
			return fmt.Sprintf("%v of %d is lost, and nothing before %d was", t.id, t.time, p.oldest)
		}
	}
	for _, s := range p.shards {
		if n := s.Stats(); n.Alarms > 0 || n.Split > 0 {
			return fmt.Sprintf("shard %d: %+v", s.id, n)
		}
	}
	return ""
}

// settled is more iterations than the leaders need.
const settled = 1500

// playPowerCut returns what is wrong, and the most rounds that a shard needed. In half of the seeds
// the power fails again at any moment.
func playPowerCut(seed int64) (wrong string, rounds int) {
	p := newPowerCut(seed)
	p.play()
	p.cut()
	for seed%2 > 0 && p.r.Intn(3) > 0 {
		p.settle(p.r.Intn(300))
		p.cut()
	}
	if wrong = p.settle(settled); wrong == "" {
		wrong = p.judge()
	}
	for _, s := range p.shards {
		rounds = max(rounds, len(s.state.Ending().Cuts))
	}
	return wrong, rounds
}

// After a power loss, transactions are there as a whole or not at all.
func TestSlowNoTransactionIsSplitByAPowerCut(t *testing.T) {
	most := 0
	for seed := range int64(800) {
		wrong, rounds := playPowerCut(seed)
		if wrong != "" {
			t.Fatalf("seed %d: %s", seed, wrong)
		}
		most = max(most, rounds)
	}
	if most < 4 {
		t.Errorf("no rollback has split another transaction: %d rounds at most", most)
	}
}

// A shard that keeps running cannot be rolled back. What it keeps is counted where it was removed.
func TestWhatAShardThatKeptRunningHasIsCounted(t *testing.T) {
	split := uint64(0)
	for seed := range int64(100) {
		p := newPowerCut(seed)
		p.play()
		p.running = 1
		p.cut()
		if wrong := p.settle(settled); wrong != "" {
			t.Fatalf("seed %d: %s", seed, wrong)
		}
		for _, s := range p.shards {
			split += s.Stats().Split
		}
	}
	if split == 0 {
		t.Error("no transaction was split")
	}
}

// A shard serves nobody before the others have answered, or were silent for a long time.
func TestASilentShardIsNotAwaitedForEver(t *testing.T) {
	p := newPowerCut(1)
	p.play()
	p.cut()
	s := p.shards[0]
	if len(s.state.EndingCommits()) == 0 {
		t.Fatal("nothing could be rolled back")
	}
	s.Lead(p.now, 1)
	for _, c := range []struct {
		after  wire.Duration
		serves bool
	}{{0, false}, {times.RollbackPatience - 1, false}, {1, true}} {
		p.now = p.now.Add(c.after)
		s.Tick(p.now)
		s.Request(p.now, alice, wire.KindCommit, p.txns[0].commit()[1:])
		for _, command := range s.Ready().Propose {
			s.Applied(s.state.Apply(s.state.Applied()+1, txn.Timestamp(p.now), [][]byte{command}, s.Decoded([][]byte{command})))
		}
		if awaited := s.Rollback().Awaited; (s.role == leading) != c.serves || (len(awaited) == 0) != c.serves {
			t.Errorf("after %d ns: role %d, awaits %v", c.after, s.role, awaited)
		}
	}
}

// Versions that were removed cannot come back. Then nothing is rolled back, and the transactions
// that remain in part are counted.
func TestNothingIsRolledBackBelowTheHorizon(t *testing.T) {
	split := uint64(0)
	for seed := range int64(50) {
		p := newPowerCut(seed)
		p.play()
		p.cut()
		for _, s := range p.shards {
			s.state.Ending().Horizon = s.state.Ending().Time
		}
		if wrong := p.settle(settled); wrong != "" {
			t.Fatalf("seed %d: %s", seed, wrong)
		}
		for _, s := range p.shards {
			if n := s.Stats(); n.RolledBack > 0 {
				t.Fatalf("seed %d: shard %d has rolled back %d writes", seed, s.id, n.RolledBack)
			}
			split += s.Stats().Split
		}
	}
	if split == 0 {
		t.Error("no transaction was split")
	}
}
