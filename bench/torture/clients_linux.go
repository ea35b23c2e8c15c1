package torture

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/anodekv/anode/bench/history"
	"github.com/anodekv/anode/bench/netns"
)

// ClientsCommand is the subcommand of anode-lab that calls [ServeClients].
const ClientsCommand = "torture-clients"

// task is what a client process does: run a load, or read all keys.
type task struct {
	Load *loadTask `json:"load,omitempty"`
	Last *lastTask `json:"last,omitempty"`
	// Ledger does one of these in a round with power losses.
	Ledger *ledgerTask `json:"ledger,omitempty"`
	// Count and Watch are those of a run with changes.
	Count *countTask `json:"count,omitempty"`
	Watch *watchTask `json:"watch,omitempty"`
	// Access is that of a run with users.
	Access *accessTask `json:"access,omitempty"`
	// Ballast is that of a run with [Plan.Ballast].
	Ballast *ballastTask `json:"ballast,omitempty"`
	Lock    *lockTask    `json:"lock,omitempty"`
}

type loadTask struct {
	Spec history.LoadSpec `json:"spec"`
	Dir  string           `json:"dir"`
	// CrashSafe processes may be killed.
	CrashSafe bool `json:"crash_safe"`
}

type lastTask struct {
	Cluster history.Cluster     `json:"cluster"`
	Dir     string              `json:"dir"`
	Rounds  []history.LastRound `json:"rounds"`
}

// ServeClients is the main function of a client process. It reads a task from in, runs it until in
// is closed, and writes the result to out.
func ServeClients(ctx context.Context, in io.Reader, out io.Writer) error {
	var t task
	d := json.NewDecoder(in)
	if err := d.Decode(&t); err != nil {
		return fmt.Errorf("read the task: %w", err)
	}
	var result any
	var err error
	run, stop := context.WithCancel(ctx)
	go func() {
		defer stop()
		_, _ = io.Copy(io.Discard, in) // returns when the parent closes the pipe or ends
	}()
	switch {
	case t.Ledger != nil && t.Ledger.Read:
		result, err = t.Ledger.read(ctx)
	case t.Ledger != nil:
		result, err = t.Ledger.load(run)
	case t.Count != nil && t.Count.List:
		result, err = readList(ctx, t.Count.Cluster.Key)
	case t.Count != nil && t.Count.Fill:
		err = t.Count.fillBulk(ctx)
	case t.Count != nil:
		result, err = t.Count.write(run)
	case t.Watch != nil:
		result, err = t.Watch.run(ctx, run)
	case t.Access != nil:
		result, err = t.Access.run(ctx, run)
	case t.Ballast != nil:
		err = t.Ballast.run(ctx, run)
	case t.Lock != nil:
		result, err = t.Lock.run(ctx, run)
	case t.Load != nil:
		result, err = history.RunLoad(run, t.Load.Spec, t.Load.Dir, t.Load.CrashSafe)
	case t.Last != nil:
		result, err = history.ReadLast(ctx, t.Last.Cluster, t.Last.Dir, t.Last.Rounds...)
	default:
		err = errors.New("the task is empty")
	}
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

// clients are the client processes of one round: one that runs for the whole round, and some that
// are killed and replaced.
type clients struct {
	run  *run
	spec history.LoadSpec

	mu      sync.Mutex
	began   time.Time
	running []*process // the first one is never killed; empty after the round
	started int
	killed  int
	failed  error
}

// process is a client process.
type process struct {
	cmd      *exec.Cmd
	in       io.WriteCloser
	out, err bytes.Buffer
}

func newClients(of *run, r *Round) *clients {
	return &clients{run: of, began: time.Now(), spec: history.LoadSpec{
		Cluster: of.cluster, Round: r.Number, Workers: r.Workers, Mix: r.Mix, Pause: r.Pause,
		Connections: 3, Crowd: r.Crowd, Readers: r.Readers, Crashing: r.Crashing, YCSB: r.YCSB,
	}}
}

func clusterOf(l *netns.Lab) (history.Cluster, error) {
	key, err := l.ClientKey()
	return history.Cluster{Servers: l.Servers(), Key: key}, err
}

// killableWorkers is the number of workers of a process that is killed.
const killableWorkers = 3

// start starts the processes.
func (c *clients) start(ctx context.Context) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.launch(ctx, c.spec, false); err != nil {
		return err
	}
	return c.addKillable(ctx)
}

func (c *clients) addKillable(ctx context.Context) error {
	spec := c.spec
	spec.Workers, spec.Connections, spec.Crashing, spec.YCSB = killableWorkers, 1, 0, 0
	spec.Crowd /= 2
	spec.Readers = 0 // the tally of a killed process is lost
	return c.launch(ctx, spec, true)
}

func (c *clients) launch(ctx context.Context, spec history.LoadSpec, crashSafe bool) error {
	c.started++
	spec.Process, spec.Seed = c.started, c.run.Plan.LoadSeed(spec.Round, c.started)
	p, err := c.run.launch(ctx, task{Load: &loadTask{spec, c.run.roundDir(spec.Round), crashSafe}})
	if p != nil {
		c.running = append(c.running, p)
	}
	return err
}

// launch starts a client process in the clients' namespace. The process ends with its input. A
// parent-death signal would end it too early, with the thread that has started it.
func (r *run) launch(ctx context.Context, t task) (*process, error) {
	p := &process{cmd: r.lab.Command(ctx, r.Self, ClientsCommand)}
	p.cmd.Stdout, p.cmd.Stderr = &p.out, &p.err
	// The system hangs up on an orphaned process group with a paused process, so that has one of
	// its own.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: t.Lock != nil}
	var err error
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, fmt.Errorf("start clients: %w", err)
	}
	return p, json.NewEncoder(p.in).Encode(t)
}

// perform runs a task that ends by itself in a client process, and returns its result.
func perform[R any](ctx context.Context, r *run, t task) (result R, err error) {
	p, err := r.launch(ctx, t)
	if err == nil {
		err = p.finish(&result)
	}
	return result, err
}

// finish ends the process's task and reads its result.
func (p *process) finish(result any) error {
	_ = p.in.Close() // fails if the process has ended
	if err := p.cmd.Wait(); err != nil {
		return fmt.Errorf("clients: %w: %s", err, bytes.TrimSpace(p.err.Bytes()))
	}
	return json.Unmarshal(p.out.Bytes(), result)
}

func (p *process) kill() {
	_ = p.cmd.Process.Kill() // fails if the process has ended
	_ = p.in.Close()
	_ = p.cmd.Wait() // reports the kill
}

// killOne kills a process and starts another.
func (c *clients) killOne() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.running) < 2 {
		return
	}
	c.running[1].kill()
	c.running = c.running[:1]
	c.killed++
	c.failed = errors.Join(c.failed, c.addKillable(context.Background()))
}

// stop ends all processes and adds up their tallies.
func (c *clients) stop() (t history.Tally, lasted time.Duration, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	lasted = time.Since(c.began)
	for _, p := range slices.Backward(c.running) {
		var some history.Tally
		err = errors.Join(err, p.finish(&some))
		t.Add(some)
	}
	c.running = nil
	return t, lasted, errors.Join(err, c.failed)
}

// abandon kills the processes if stop was not called.
func (c *clients) abandon() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, p := range c.running {
		p.kill()
	}
	c.running = nil
}
