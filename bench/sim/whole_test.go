package sim

import (
	"bytes"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/transport"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// scripts aim a power loss at the moments in which a shard could lose what it has told others. The
// disks of shard 0 hang, then its three hosts lose power. The other two hosts keep running.
var scripts = map[string]func(*powerLoss){
	// Here all hosts lose power, and only those of the shard return. All with a majority serve.
	"alone": func(p *powerLoss) {
		p.loseLastMoment(40*wire.Millisecond, 0)
		for _, h := range p.c.hosts {
			p.cutPower(h)
		}
		for _, s := range p.c.shards[0] {
			p.c.start(s.host)
		}
		p.wait(2*coldStartAfter + wire.Second)
		if p.expectService(p.first); p.c.situations[servedAlone] < 3 {
			p.w.fail("%d groups serve", p.c.situations[servedAlone])
		}
		p.work(busyFor)
	},
	// The shard loses its votes, and the others must not have committed.
	"vote": func(p *powerLoss) { p.loseLastMoment(80*wire.Millisecond, 0) },
	// The shard loses its commits. It asks the others when they could have forgotten them.
	"commit": func(p *powerLoss) { p.loseLastMoment(80*wire.Millisecond, 6*wire.Second) },
	// Clients die, and the others ask the shard about votes that it will lose.
	"inquiry": func(p *powerLoss) {
		p.mortality = 0.5
		p.loseLastMoment(700*wire.Millisecond, 0)
	},
	// The shard goes on for much longer than the loss window, and must not acknowledge writes.
	"window": func(p *powerLoss) { p.loseLastMoment(6*lossWindow, 0) },
	// A no that is lost does harm only if the disks have the proposal, and the Abort comes at one
	// certain moment. So this script looks at the answers themselves.
	"answers": func(p *powerLoss) {
		p.forbidFinalAnswers()
		p.loseLastMoment(80*wire.Millisecond, 0)
	},
}

func runScript(name string, seed int64) error {
	_, err := runPowerLoss(seed, func(p *Plan) {
		p.Hosts, p.Shards, p.Replicas, p.Clients, p.AwaitSync, p.Large = 5, 5, 3, 24, false, false
		p.Accounts, p.Lists, p.Window = 20, 16, 64
	}, scripts[name])
	return err
}

func TestLastTimestampOfOneShard(t *testing.T) {
	for name := range scripts {
		if err := runScript(name, 1); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// awaitCommit runs until shard 0 receives the Commit of a transaction that writes there, and whose
// other shard keeps its majority without the hosts of shard 0.
func (p *powerLoss) awaitCommit() {
	shared, arrived := map[txn.ID]bool{}, false
	p.overhearPrepares(func(_ *hosted, m *twopc.Prepare) {
		shared[m.ID] = len(m.Members) == 2 && len(m.Work.Writes) > 0 && !p.majority(m.Members[1].Shard, func(s *hosted) bool {
			return slices.ContainsFunc(s.host.hosted, func(s *hosted) bool { return s.shard == 0 })
		})
	})
	p.overhear(wire.KindCommit, func(_ *hosted, body []byte) {
		var m twopc.Commit
		arrived = arrived || twopc.CommitBody.Decode(body, &m) == nil && shared[m.ID]
	})
	p.lull = 0
	p.w.run(p.w.now.Add(wire.Second), func() bool { return arrived })
}

// loseLastMoment lets the disks of shard 0 hang, and then leaves its hosts without power.
func (p *powerLoss) loseLastMoment(hang, down wire.Duration) {
	p.work(busyFor / 2)
	p.awaitCommit()
	for _, s := range p.c.shards[0] {
		s.journal.hangs = true
	}
	p.work(min(hang, busyFor))
	p.work(max(hang-busyFor, 0))
	for _, s := range p.c.shards[0] {
		p.cutPower(s.host)
		s.journal.hangs = false
	}
	if down > 0 {
		p.idle(down)
	}
}

// frames calls do with the bodies of one kind in a datagram.
func (p *powerLoss) frames(data []byte, kind wire.Kind, do func(body []byte)) {
	_, _ = transport.Each(bytes.Clone(data), p.c.keys, func(f wire.Frame) {
		if f.Kind == kind {
			do(f.Body)
		}
	})
}

// overhear calls do for the frames of one kind that arrive at shard 0.
func (p *powerLoss) overhear(kind wire.Kind, do func(at *hosted, body []byte)) {
	for _, s := range p.c.shards[0] {
		receive := s.port.receive
		s.port.receive = func(d transport.Datagram) {
			p.frames(d.Data, kind, func(body []byte) { do(s, body) })
			receive(d)
		}
	}
}

func (p *powerLoss) overhearPrepares(do func(at *hosted, m *twopc.Prepare)) {
	p.overhear(wire.KindPrepare, func(at *hosted, body []byte) {
		if m := new(twopc.Prepare); twopc.PrepareBody.Decode(body, m) == nil {
			do(at, m)
		}
	})
}

// forbidFinalAnswers fails the run if shard 0, while its disks hang, gives a final answer about a
// transaction whose Prepare has come since.
func (p *powerLoss) forbidFinalAnswers() {
	late := map[txn.ID]bool{}
	p.overhearPrepares(func(at *hosted, m *twopc.Prepare) {
		if _, known := late[m.ID]; !known {
			late[m.ID] = at.journal.hangs
		}
	})
	for _, s := range p.c.shards[0] {
		s.port.egress = func(data []byte) ([]wire.Addr, []byte) {
			p.frames(data, wire.KindTxnReply, func(body []byte) {
				var m txn.TxnReply
				if txn.TxnReplyBody.Decode(body, &m) == nil && s.journal.hangs && late[m.ID] && !m.Provisional {
					p.w.fail("%v: the final answer %v about %v, which no disk has", s, m.Status, m.ID)
				}
			})
			return s.egress(data)
		}
	}
}
