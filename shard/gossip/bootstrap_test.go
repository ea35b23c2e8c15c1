package gossip

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// bootstrapModel simulates only the bootstrap of a cluster. Most messages arrive at once. Any
// message can also arrive late, several times, or never.
type bootstrapModel struct {
	rand  *rand.Rand
	nodes []bootstrapNode
	sent  []bootstrapMessage // and about to arrive
	late  []bootstrapMessage
	// log has the events of the run, for the report of a failure.
	log []string
}

type bootstrapNode struct {
	process *bootstrap // nil while the node is down
	disk    uint64
}

type bootstrapMessage struct {
	from, to           int
	question, mayDraw  bool
	nonce, number, run uint64
}

func (m *bootstrapModel) start(i int) {
	m.nodes[i].process = newBootstrap(m.nodes[i].disk, i == 0, len(m.nodes)-1, func() uint64 { return m.rand.Uint64() | 1 })
}

// other returns the node that has an index among the peers of node i. index is the reverse.
func other(i, index int) int {
	if index >= i {
		return index + 1
	}
	return index
}

func index(i, other int) int {
	if other > i {
		return other - 1
	}
	return other
}

// speak sends the questions of a node.
func (m *bootstrapModel) speak(i int) {
	if p := m.nodes[i].process; p != nil {
		for o := range p.others {
			if nonce := p.others[o].nonce; nonce != 0 {
				m.sent = append(m.sent, bootstrapMessage{from: i, to: other(i, o), question: true, mayDraw: p.mayDraw(), nonce: nonce})
			}
		}
	}
}

func (m *bootstrapModel) deliver(d bootstrapMessage) {
	p := m.nodes[d.to].process
	switch {
	case p == nil:
	case d.question:
		number, run := p.asked(d.mayDraw)
		m.sent = append(m.sent, bootstrapMessage{from: d.to, to: d.from, nonce: d.nonce, number: number, run: run})
	default:
		before := p.number
		if who := p.answered(d.nonce, d.number, d.run); who >= 0 && who != index(d.to, d.from) {
			panic("an answer is taken for that of another")
		}
		if p.number != before {
			m.log = append(m.log, fmt.Sprintf("node %d has number %x", d.to, p.number))
		}
	}
}

// step performs one random event.
func (m *bootstrapModel) step() {
	i := m.rand.IntN(len(m.nodes))
	n := &m.nodes[i]
	switch draw := m.rand.IntN(100); {
	case draw < 2:
		n.process = nil
		m.log = append(m.log, fmt.Sprintf("node %d dies", i))
	case draw < 6:
		n.disk = 0
		m.start(i)
		m.log = append(m.log, fmt.Sprintf("node %d starts on a wiped disk", i))
	case draw < 12 && n.process == nil:
		m.start(i)
		m.log = append(m.log, fmt.Sprintf("node %d starts with %x", i, n.disk))
	case draw < 16 && n.process != nil && n.process.number != 0:
		n.disk = n.process.number
	case draw < 24 && len(m.late) > 0:
		m.deliver(m.late[m.rand.IntN(len(m.late))])
	case len(m.sent) == 0:
		m.speak(i)
	default:
		next := m.sent[0]
		m.sent = m.sent[1:]
		if m.rand.IntN(4) == 0 {
			m.late = append(m.late, next)
		} else {
			m.deliver(next)
		}
	}
}

// agreed returns the only bootstrap number that processes and disks know, or 0.
func (m *bootstrapModel) agreed() (number uint64, err error) {
	for i, n := range m.nodes {
		known := []uint64{n.disk}
		if n.process != nil {
			known = append(known, n.process.number)
		}
		for _, k := range known {
			if k != 0 && number != 0 && k != number {
				return 0, fmt.Errorf("node %d has %x, another one %x", i, k, number)
			}
			number = max(number, k)
		}
	}
	return number, nil
}

// A cluster never has two bootstrap numbers at the same time, whatever nodes crash or lose their
// disks, and whatever messages are late, duplicated or lost. It has one as soon as all nodes run
// and can reach each other.
func TestAClusterIsBootstrappedOnce(t *testing.T) {
	bootstrapped := 0
	for seed := range uint64(3000) {
		m := &bootstrapModel{rand: rand.New(rand.NewPCG(seed, 0)), nodes: make([]bootstrapNode, 2+seed%3)}
		for range 400 {
			m.step()
			if _, err := m.agreed(); err != nil {
				t.Fatalf("seed %d: %v\n%v", seed, err, m.log)
			}
		}
		if number, _ := m.agreed(); number != 0 {
			bootstrapped++
		}
		for i := range m.nodes {
			if m.nodes[i].process == nil {
				m.start(i)
			}
		}
		for range 10 {
			for i := range m.nodes {
				m.sent = nil
				m.speak(i)
				for len(m.sent) > 0 {
					next := m.sent[0]
					m.sent = m.sent[1:]
					m.deliver(next)
				}
			}
		}
		for i, n := range m.nodes {
			if !n.process.settled() {
				t.Fatalf("seed %d: node %d of %d does not know all: %+v", seed, i, len(m.nodes), n.process)
			}
		}
		if _, err := m.agreed(); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
	if bootstrapped < 500 {
		t.Errorf("only %d clusters were founded under faults: this test has lost its point", bootstrapped)
	}
}

// settled reports whether the number is known, here and to all others.
func (f *bootstrap) settled() bool {
	for i := range f.others {
		if f.others[i].number != f.number {
			return false
		}
	}
	return f.number != 0
}
