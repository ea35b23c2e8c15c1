package gossip

import "github.com/anodekv/anode/txn/topology"

// bootstrap is how a node learns the bootstrap number of its cluster. This random number is drawn
// once, when all nodes are started for the first time. The keys of all frames are derived from it,
// so that nothing from an earlier cluster with the same key file is accepted. It stands in the
// metadata and in the promise files. A node that finds it there asks only to compare.
//
// A node that does not know the number asks all others. It takes the number that most of them know,
// because one of them may have the data directory of an earlier cluster. If none knows one, one
// node draws it: the bootstrap node, whose name is the first in the alphabet. It may do so only if
// no other number is left anywhere, not even in an answer that is still on its way. Three rules
// ensure that, whatever is lost, late or wiped:
//
//   - All others must have said in one round of questions that they know none.
//   - They must have said the same in the round before, each in the same run of its process. So no
//     node had a number when the last round began, then wiped its disk, and then said that it has
//     none.
//   - A node that says so to the bootstrap node drops the questions that it has asked itself. So it
//     does not accept an old number in a late answer. It keeps them when others ask, because far
//     nodes ask more often than answers arrive.
//
// If all nodes have lost their data directories, that looks like a first start. So a node with
// [Config.Founded] draws no number. It also keeps the bootstrap node from drawing one, by the
// second rule: it names another run in each answer.
type bootstrap struct {
	number     uint64 // 0 while it is not known
	run        uint64 // number of this run of the process
	bootstraps bool   // this is the bootstrap node
	founded    bool   // see [Config.Founded]
	others     []counterpart
	draw       func() uint64 // returns random numbers other than 0
}

// counterpart is another node.
type counterpart struct {
	nonce  uint64 // of the question that this node has not answered, or 0
	none   uint64 // the run in which it said, in this round, that it knows no number; or 0
	before uint64 // the same in the round before
	number uint64 // the last number that it has reported, or 0
	asked  bool   // it has answered once, or had the time to
}

// newBootstrap begins with the number on the disk, or 0.
func newBootstrap(number uint64, bootstraps bool, others int, draw func() uint64) *bootstrap {
	f := &bootstrap{number: number, run: draw(), bootstraps: bootstraps, others: make([]counterpart, others), draw: draw}
	f.ask()
	f.conclude()
	return f
}

// ask makes a new question for each node.
func (f *bootstrap) ask() {
	for i := range f.others {
		f.others[i].nonce = f.draw()
	}
}

// silent notes that a node does not answer. It has no say in which number this node takes.
func (f *bootstrap) silent(i int) { f.others[i].asked, f.others[i].number = true, 0 }

// prevails reports whether more nodes know a number than any other one, whatever those say whose
// answers are still awaited.
func (f *bootstrap) prevails(number uint64) bool {
	nodes, awaited, rival := map[uint64]int{}, 0, 0
	for i := range f.others {
		if !f.others[i].asked {
			awaited++
		}
		nodes[f.others[i].number]++
	}
	for other, count := range nodes {
		if other != 0 && other != number {
			rival = max(rival, count)
		}
	}
	return nodes[number] > rival+awaited
}

// mayDraw reports whether answers can make this node draw a number.
func (f *bootstrap) mayDraw() bool { return f.bootstraps && f.number == 0 }

// asked answers another node: with the number, or with 0 and the run of this process. mayDraw
// is false if the other node is known to draw no number.
func (f *bootstrap) asked(mayDraw bool) (number, run uint64) {
	if mayDraw && f.number == 0 && !f.bootstraps { // the bootstrap node draws a number of its own, and needs nobody's
		f.ask()
	}
	if f.founded {
		return f.number, f.draw()
	}
	return f.number, f.run
}

// answered processes an answer. It returns which node gave it, or -1 if it answers no open
// question.
func (f *bootstrap) answered(nonce, number, run uint64) int {
	for i := range f.others {
		o := &f.others[i]
		if nonce == 0 || o.nonce != nonce {
			continue
		}
		o.number, o.asked = number, true
		switch {
		case f.number == 0 && number == 0:
			o.nonce, o.none = 0, run
			f.conclude()
		case f.number == 0 && f.prevails(number):
			f.number = number
			f.ask()
		default: // the round does not end while a node knows a number
			o.nonce = f.draw()
		}
		return i
	}
	return -1
}

// conclude ends a round if all have answered. Then the bootstrap node draws the number, or another
// round begins.
func (f *bootstrap) conclude() {
	same := true
	for i := range f.others {
		o := &f.others[i]
		if o.nonce != 0 {
			return
		}
		same = same && o.none == o.before
	}
	if f.number == 0 && f.bootstraps && same {
		f.number = f.draw()
	}
	for i := range f.others {
		o := &f.others[i]
		o.before, o.none = o.none, 0
	}
	f.ask()
}

// beginMetadata begins the metadata when the bootstrap number has become known. drawn says that
// this node has drawn it.
func (c *Core) beginMetadata(drawn bool) {
	c.claim.entries = silence{since: c.now}
	c.known.Bootstrap = c.bootstrap.number
	if drawn {
		c.known.AddBootstrapNode(c.claim.Self.Disk)
	}
	for i := 0; drawn && i < len(c.peers); i++ {
		c.known.AddBootstrapNode(c.peers[i].disk)
	}
	c.changed()
}

// BootstrapNodeOf returns the node that draws the number: the first name in the alphabet.
func BootstrapNodeOf(nodes []topology.Node) (name string) {
	for i, n := range nodes {
		if i == 0 || n.Name < name {
			name = n.Name
		}
	}
	return name
}
