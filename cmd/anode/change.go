package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/cmd/anode/internal/membership"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/internal/printable"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/shard/gossip/remote"
	"github.com/anodekv/anode/txn/metadata"
	"github.com/anodekv/anode/txn/topology"
)

// changeHelp ends the help of the commands that change members.
const changeHelp = `

The command shows its plan, asks, and waits until the plan is carried out. The
nodes do that by themselves: you can interrupt the command, and run it again to
see the progress. It refuses a plan that could cost a quorum, or for which a
node has too little memory or disk. It needs the key file of the nodes
or, unless encryption is off, the credential of an admin.

With -o json, print lines with the field "event": plan, progress and done.

Exit codes:
  0  the plan is carried out; or shown, with --dry-run; or begun, with --no-wait
  1  failure, refusal or interruption
  2  you have not agreed to the plan, and nothing was changed
  3  outcome unknown: the plan may have been published; run the command again`

const (
	// lookEvery is how often a command asks for the progress of a plan.
	lookEvery = 250 * time.Millisecond
	// passingTime is for how long a command tries again after a refusal that may end by itself.
	passingTime = 2 * time.Second
	// tidyTime is how long a command waits at most, after the last change of members, until leaders
	// are spread and the replicas that have left are deleted.
	tidyTime = 5 * time.Second
	// clientsKnow is the time in which idle clients learn of new nodes. Until then they may know
	// only the drained ones.
	clientsKnow = 2 * time.Second
)

// changeFlags adds the flags of commands that change members.
func changeFlags(cmd *cobra.Command) {
	clientFlags(cmd, "time limit for each round of reading or storing the plan; the search for the cluster takes 3s at most")
	f := cmd.Flags()
	f.Lookup("key-file").Usage = "`file` with the cluster's keys [$ANODE_KEY_FILE]"
	f.BoolP("yes", "y", false, "do not ask")
	f.Bool("dry-run", false, "show the plan, and change nothing")
	f.Bool("no-wait", false, "end when the nodes have the plan")
}

// replicasFlag adds --replicas, which [changeMembers] reads.
func replicasFlag(cmd *cobra.Command) {
	cmd.Flags().Int("replicas", 0, "`number` of members of each shard; the default is to keep it")
}

// change is one run of a command that changes members.
type change struct {
	request           membership.Request
	cluster           *clusterLink
	out               changeOutput
	yes, dry, unwatch bool
	began             time.Time
}

// changeMembers plans a change, asks, publishes the plan, and follows it.
func changeMembers(cmd *cobra.Command, q membership.Request) error {
	if cmd.Flags().Changed("replicas") {
		q.Replicas, _ = cmd.Flags().GetInt("replicas") // it is defined as one
		if q.Replicas < 1 || q.Replicas > topology.MaxReplicas || q.Replicas%2 == 0 {
			return fmt.Errorf("--replicas is %d: must be 1, 3, 5, 7 or 9; an even number survives no more failures than the one below", q.Replicas)
		}
	}
	ctx, stop := untilSignal(cmd)
	defer stop()
	link, err := openLink(ctx, cmd)
	if err != nil {
		return err
	}
	defer link.monitor.Close()
	set := func(flag string) bool { return cmd.Flag(flag).Value.String() == "true" }
	c := change{request: q, cluster: link, out: changeOutput{json: outputOf(cmd) == "json"}, yes: set("yes"), dry: set("dry-run"), unwatch: set("no-wait"), began: time.Now()}
	defer c.out.clearBar()
	return c.run(ctx)
}

func (c *change) run(ctx context.Context) error {
	s, p, err := c.propose(ctx)
	if err != nil {
		return err
	}
	if err := checkFree(ctx, p.NewPorts(s.Metadata)); err != nil {
		return err
	}
	if err := c.out.plan(p); err != nil {
		return err
	}
	switch {
	case !p.Asks() && (len(p.Moves) == 0 && p.Resharding == nil || c.request.Action == membership.Undrain):
		return c.out.done(true, p.Outcome(c.request))
	case c.dry:
		return c.out.done(false, "nothing was changed, because of --dry-run")
	case p.Asks() && !c.yes:
		if s, p, err = c.agree(ctx, p); err != nil {
			return err
		}
	}
	if p.New {
		if s.Metadata, err = c.publish(ctx, s.Metadata, p.Plan); err != nil {
			return err
		}
		if c.overtaken(ctx, s.Metadata.Plan) {
			return errReplaced
		}
	}
	switch {
	case c.request.Action == membership.Undrain:
		return c.out.done(true, p.Outcome(c.request))
	case c.unwatch && c.request.Action == membership.Remove && len(p.Moves) > 0:
		return c.out.done(false, "the nodes have the plan; repeat the command to remove the drained nodes")
	case c.unwatch && c.request.Action != membership.Remove:
		return c.out.done(false, "the nodes have the plan; 'anode status' shows the progress")
	}
	if s, err = c.follow(ctx, p); err != nil {
		return err
	}
	if c.request.Action == membership.Remove {
		if err := c.remove(ctx, s.Metadata, p.Nodes); err != nil {
			return err
		}
	}
	return c.out.done(true, p.Outcome(c.request))
}

// propose returns the state of the cluster, and the plan for it.
func (c *change) propose(ctx context.Context) (membership.State, *membership.Proposal, error) {
	var limit time.Time
	for {
		s, err := c.cluster.look(ctx)
		if limit.IsZero() { // the first look alone can take that long
			limit = time.Now().Add(passingTime)
		}
		var p *membership.Proposal
		if err == nil {
			c.request.Nodes = nodeNames(c.request.Nodes, s.Metadata)
			p, err = membership.Propose(s, c.request)
		}
		switch {
		case ctx.Err() != nil:
			return s, nil, errors.New("interrupted; nothing was changed")
		case !errors.As(err, new(membership.Passing)) || time.Now().After(limit):
			return s, p, err
		}
		wait.Sleep(ctx, lookEvery)
	}
}

// nodeNames splits the arguments that are lists of names. A stored name can look like a list.
func nodeNames(args []string, d *metadata.Metadata) (names []string) {
	for _, arg := range args {
		if _, stored := d.Node(arg); stored {
			names = append(names, arg)
		} else {
			names = append(names, parse.List(arg)...)
		}
	}
	return names
}

// agree asks the operator. That can take long, so it then checks the plan again.
func (c *change) agree(ctx context.Context, shown *membership.Proposal) (membership.State, *membership.Proposal, error) {
	if err := confirm(ctx); err != nil {
		return membership.State{}, nil, err
	}
	s, p, err := c.propose(ctx)
	if err == nil && (p.Plan.ID != shown.Plan.ID || !membership.SameSlots(&p.Plan, &shown.Plan) || !slices.EqualFunc(p.Plan.Members, shown.Plan.Members, metadata.SameMembers)) {
		err = errors.New("the cluster has changed since the plan was shown; nothing was changed\nHint: repeat the command")
	}
	return s, p, err
}

// confirm asks at the terminal, and returns an error unless the answer is yes.
func confirm(ctx context.Context) error {
	if !isTerminal(os.Stdin) {
		return errNo{errors.New("nothing was changed, because there is no terminal to ask at\nHint: add --yes")}
	}
	fmt.Fprint(os.Stderr, "Go ahead? [y/N] ")
	answer := make(chan string, 1)
	go func() { // it ends with the process
		line, _ := bufio.NewReader(os.Stdin).ReadString('\n') // the end of the input is no yes
		answer <- line
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(os.Stderr)
	case line := <-answer:
		if word := strings.ToLower(strings.TrimSpace(line)); word == "y" || word == "yes" {
			return nil
		}
	}
	return errNo{errors.New("nothing was changed")}
}

// publish gives the nodes metadata with a plan that replaces its own.
func (c *change) publish(ctx context.Context, read *metadata.Metadata, plan metadata.Plan) (*metadata.Metadata, error) {
	s, err := c.cluster.remote.ReplacePlan(ctx, c.cluster.timeout, read, plan)
	switch {
	case errors.Is(err, remote.ErrUnconfirmed):
		return nil, fmt.Errorf("%w: %v\nHint: repeat the command", client.ErrOutcomeUnknown, err)
	case errors.Is(err, remote.ErrReplaced):
		return nil, errReplaced
	case err != nil:
		return nil, err
	}
	return c.cluster.learn(&s), nil
}

// overtaken reports whether a command that ran at the same time has won against a published plan.
// That can happen if nodes restart meanwhile, and so forget their ballots. A command that follows
// its plan finds it out anyway.
func (c *change) overtaken(ctx context.Context, own metadata.Plan) bool {
	if !c.unwatch && c.request.Action != membership.Undrain || !wait.Sleep(ctx, lookEvery) {
		return false
	}
	s, err := c.cluster.look(ctx)
	return err == nil && s.Metadata.Plan.Counter == own.Counter && s.Metadata.Plan.ID != own.ID
}

var errReplaced = errors.New("another command has replaced the plan\nHint: 'anode status' shows that one; repeat this command if you still want its change")

// follow shows the progress until the plan is carried out, and returns the state then.
func (c *change) follow(ctx context.Context, p *membership.Proposal) (membership.State, error) {
	meter := membership.NewMeter(p)
	var complete time.Time
	for {
		s, err := c.cluster.look(ctx)
		now := time.Now()
		switch {
		case ctx.Err() != nil && c.request.Action == membership.Cancel:
			return s, errors.New("interrupted; the change is cancelled all the same")
		case ctx.Err() != nil:
			return s, errors.New("interrupted; the nodes go on with the plan\nHint: repeat the command to wait for it, or end it with 'anode rebalance --cancel'")
		case err != nil: // the nodes may be restarting
			c.out.trouble(err)
		case p.Replaced(s.Metadata):
			return s, errReplaced
		case p.Unreachable(s.Metadata) != nil:
			return s, p.Unreachable(s.Metadata)
		default:
			progress := meter.Measure(now, s)
			if err := c.out.progress(now, &progress); err != nil {
				return s, err
			}
			if !progress.Complete {
				complete = time.Time{}
				break
			}
			if complete.IsZero() {
				complete = now
			}
			known := c.request.Action != membership.Drain || now.Sub(c.began) > clientsKnow
			if known && progress.Settled || now.Sub(complete) > tidyTime {
				return s, nil
			}
		}
		wait.Sleep(ctx, lookEvery)
	}
}

// remove takes drained nodes out of the cluster. The plan forgets them, so that a new node with
// such a name is not drained.
func (c *change) remove(ctx context.Context, read *metadata.Metadata, names []string) error {
	next, plan := read.Clone(), read.Plan
	for _, name := range names {
		n, _ := next.Node(name)
		next.AddNode(n.Removal())
	}
	plan.Drained = slices.DeleteFunc(slices.Clone(plan.Drained), func(name string) bool { return slices.Contains(names, name) })
	stored, err := c.publish(ctx, &next, plan)
	if err != nil {
		return err
	}
	for _, name := range names {
		if n, _ := stored.Node(name); !n.Removed {
			return printable.Errorf("another node has just joined as %s, and stays\nHint: repeat the command to remove that one, too", name)
		}
	}
	return nil
}

// portPatience is how long a command waits to learn whether the ports of new shards are taken.
const portPatience = 500 * time.Millisecond

// checkFree refuses ports at which something accepts connections already, such as a node's admin
// endpoint. A new shard could not form there. The nodes report what this cannot see.
func checkFree(ctx context.Context, ports []membership.Port) error {
	ctx, cancel := context.WithTimeout(ctx, portPatience)
	defer cancel()
	taken := make([]bool, len(ports))
	var all sync.WaitGroup
	for i, p := range ports {
		all.Go(func() {
			if conn, err := new(net.Dialer).DialContext(ctx, "tcp", p.Addr.String()); err == nil {
				taken[i] = conn.Close() == nil
			}
		})
	}
	all.Wait()
	if i := slices.Index(taken, true); i >= 0 {
		return printable.Errorf("%v would listen at %v on %s, and that port is in use\nHint: move what listens there, perhaps the node's admin endpoint or Redis server, "+
			"or choose fewer shards", ports[i].Shard, ports[i].Addr, ports[i].Node)
	}
	return nil
}
