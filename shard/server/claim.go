package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/anodekv/anode/internal/directory"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/paxos/wire"
)

const (
	// holderPatience is how long a node waits for the holder of its name at another address, and an
	// empty data directory for the facts of other nodes.
	holderPatience = time.Second
	// startingTime is for how long [directory.Claim.Starting] holds. The others may start later.
	startingTime = 10 * time.Second
	// farewellTime is how long a removed node goes on. Idle clients ask one node once a second, and
	// may know only this one.
	farewellTime = 2500 * time.Millisecond
)

// errRemoved ends a node that is no longer part of the cluster.
var errRemoved = errors.New("the node was removed from the cluster")

// claim is how the node takes its name, and keeps it. [discovery.mu] protects it.
type claim struct {
	directory.Claim
	path string // of the data directory
	// facts is the wait for the facts of other nodes, since the founding number became known.
	facts silence
	// holder is the process that the directory has under the name, while it is asked.
	holder holder
	// taken is closed when the node has the name. ended is closed when it has to stop, and err says
	// why.
	taken, ended chan struct{}
	err          error
}

type holder struct {
	fact         directory.Node
	addr         wire.Addr
	nonce, proof wire.Op
	silence      silence
	answers      bool
}

// silence is a wait for an answer. Time alone does not end it: a process that has stalled has not
// read what has come meanwhile.
type silence struct {
	since  time.Time
	rounds int // of questions
}

// over reports whether no answer is to be expected any more.
func (s silence) over(now time.Time) bool {
	return now.Sub(s.since) >= holderPatience && s.rounds >= int(holderPatience/foundingEvery/2)
}

// state says what is known of the process that a fact names.
func (h *holder) state(fact directory.Node, now time.Time) directory.Holder {
	switch {
	case h.nonce == 0 || h.fact != fact:
	case h.answers:
		return directory.HolderAnswers
	case h.silence.over(now):
		return directory.HolderSilent
	}
	return directory.HolderUnknown
}

// informed reports whether the node knows enough to take its name. An empty data directory waits
// for the facts of half of the other nodes.
func (d *discovery) informed(now time.Time) (ok bool) {
	if d.founding.number == 0 {
		return false
	}
	heard := 0
	for i := range d.peers {
		if d.peers[i].informs {
			heard++
		}
	}
	d.facts.read(func(known *directory.Directory, _ uint64) { ok = known.Founder(d.facts.disk) })
	return ok || d.claim.Held || 2*heard >= len(d.peers) || d.claim.facts.over(now)
}

// keepName takes the node's name, and checks that it still has it.
func (d *discovery) keepName(now time.Time) {
	c := &d.claim
	if c.err != nil || !d.informed(now) {
		return
	}
	c.Starting = !wait.Closed(c.taken) || now.Sub(d.openedAt) < startingTime
	var verdict directory.Verdict
	var fact, other directory.Node
	d.facts.update(func(known *directory.Directory) (news bool) {
		fact, _ = known.Node(c.Self.Name)
		other, _ = known.Overlap(c.Self)
		if verdict, news = known.Take(c.Claim, c.holder.state(fact, now)); verdict == directory.NameHeld {
			d.facts.holds = c.Self.Name
		}
		return news
	})
	switch verdict {
	case directory.NameHeld:
		if c.Held, c.holder = true, (holder{}); !wait.Closed(c.taken) {
			close(c.taken)
		}
	case directory.AskHolder:
		if c.holder.nonce == 0 || c.holder.fact != fact {
			c.holder = holder{fact: fact, addr: d.locate(fact), nonce: wire.Op(drawNumber()), silence: silence{since: now}}
			d.askHolder()
		}
	default:
		c.err = c.refusal(verdict, fact, other)
		close(c.ended)
	}
}

// askHolder sends a question to the holder of the name, if it is being asked.
func (d *discovery) askHolder() {
	if h := &d.claim.holder; h.nonce != 0 {
		d.question(h.addr, h.nonce, h.proof, d.newsFor(nil))
	}
}

// hearHolder processes an answer from the address of the holder. An earlier version tells no name.
func (d *discovery) hearHolder(reply *wire.Frame, got *directory.News) {
	h := &d.claim.holder
	if got.Proof != 0 {
		h.proof = got.Proof
		d.askHolder()
		return
	}
	h.answers = uint64(reply.Chosen) == d.founding.number && (got.Name == d.claim.Self.Name || got.Name == "" && h.fact.Disks == 0)
}

// refusal says why the node has to stop, and what to do. fact is the one about its name, and other
// that about a node whose ports are too near.
func (c *claim) refusal(verdict directory.Verdict, fact, other directory.Node) error {
	at := fmt.Sprintf("%s port %d", fact.Host, fact.Port)
	switch verdict {
	case directory.NameRemoved:
		return fmt.Errorf("%w, and its data directory %s is no longer needed: to add the machine again, empty that directory and start it with --join", errRemoved, c.path)
	case directory.PortsInUse:
		return fmt.Errorf("port %d is too near to port %d of node %s on the same host: a node uses its port and one more for each shard; choose another address",
			c.Self.Port, other.Port, other.Name)
	case directory.NameInUse:
		return fmt.Errorf("a node with this name runs at %s: give this one another name, or stop that one if this one is to replace it", at)
	}
	if fact.Disk == c.Self.Disk {
		return fmt.Errorf("a copy of the data directory %s has started under this name at %s: use only one of the two", c.path, at)
	}
	return fmt.Errorf("this node was replaced: another data directory has taken its name, at %s. If that was meant, %s is no longer needed. "+
		"If not, stop that node, and start this one once with --reclaim", at, c.path)
}

// awaitName waits until the node has its name, and that is on disk. It returns false if the node
// stops before.
func (n *Node) awaitName(run context.Context) (bool, error) {
	c := &n.discovery.Load().claim
	select {
	case <-c.taken:
	case <-c.ended:
	case <-run.Done():
		return false, nil
	}
	if !wait.Closed(c.taken) { // a name that is lost again is left to [Node.stopWithoutName]
		return false, c.err
	}
	n.saveDirectory()
	return true, nil
}

// stopWithoutName stops the node when it loses the name that it had taken.
func (n *Node) stopWithoutName(run context.Context) error {
	c := &n.discovery.Load().claim
	if !wait.For(run, c.ended) {
		return nil
	}
	if !errors.Is(c.err, errRemoved) {
		return c.err
	}
	n.cfg.Log.Warn(c.err.Error())
	wait.Sleep(run, farewellTime)
	n.stop()
	return nil
}
