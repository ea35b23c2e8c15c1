package netns

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/extra"
	"github.com/anodekv/anode/internal/auth/keyfile"
)

const (
	loaders    = 64
	opTimeout  = 10 * time.Second
	settleTime = 10 * time.Second
	// maxWarmup limits the warm-up. Short runs use a quarter of their duration.
	maxWarmup = 500 * time.Millisecond
	// All enables every offload.
	All = "all"
	// None disables all offloads.
	None = "none"
)

// Meter measures a cluster under load. The offloads can differ from run to run.
type Meter struct {
	lab        *Lab
	work       *workload.Workload
	dbs        []*client.Client
	attachMode string
	core       *leaderCore // or nil
	coreUse    map[*runner.Report]CoreUse
	// readUses is nil unless the meter measures the offload read.
	readUses map[*runner.Report]readUse
}

// NewMeter inserts the keys of the workload into a lab. The SDK clients of the load share the
// connections. Call it in the clients' namespace, where [Lab.Command] runs its commands.
func NewMeter(ctx context.Context, lab string, load workload.Config, connections int) (m *Meter, err error) {
	return newMeter(ctx, lab, load, connections, false)
}

// newMeter is [NewMeter]. With reads, the meter measures the offload read.
func newMeter(ctx context.Context, lab string, load workload.Config, connections int, reads bool) (m *Meter, err error) {
	m = &Meter{}
	if reads {
		m.readUses = map[*runner.Report]readUse{}
	}
	if m.lab, err = Open(lab); err != nil {
		return nil, err
	}
	if m.work, err = workload.New(load); err != nil {
		return nil, err
	}
	if err = m.open(ctx, connections); err == nil {
		err = runner.Load(ctx, m.work, m.stores(loaders), opTimeout, nil)
	}
	if err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// key returns the client key, or the credential of a new user for a measurement of reads.
func (m *Meter) key(ctx context.Context) ([]byte, error) {
	if m.readUses == nil {
		return m.lab.ClientKey()
	}
	if err := m.lab.AddUser(ctx, readUser, ""); err != nil {
		return nil, err
	}
	key, _, err := keyfile.ReadClientKeys(m.lab.CredentialFile(readUser))
	return key, err
}

func (m *Meter) open(ctx context.Context, connections int) error {
	key, err := m.key(ctx)
	if err != nil {
		return err
	}
	for range max(1, connections) {
		db, err := client.Open(ctx, client.Config{Servers: m.lab.Servers(), Key: key})
		if err != nil {
			return err
		}
		if m.lab.state.Config.BatchCommands == 1 {
			extra.Of(db).CommitApart()
		}
		m.dbs = append(m.dbs, db)
	}
	for _, i := range m.lab.Members() {
		s, err := m.lab.Status(ctx, i)
		switch {
		case err != nil:
			return err
		case s.Offload.AttachMode == "":
			return fmt.Errorf("node %s is in user space, because %s", s.Node, s.Offload.Why)
		case m.attachMode != "" && m.attachMode != s.Offload.AttachMode:
			return fmt.Errorf("node %s is at %s, and others are at %s",
				s.Node, s.Offload.AttachMode, m.attachMode)
		}
		m.attachMode = s.Offload.AttachMode
	}
	return nil
}

// Close closes the clients.
func (m *Meter) Close() {
	for _, db := range m.dbs {
		_ = db.Close()
	}
	if m.core != nil {
		m.core.close()
	}
}

// IsolateLeader gives the leader of the first shard a core of its own, for as long as the lab
// exists. The nodes should run with GOMAXPROCS=1.
func (m *Meter) IsolateLeader(ctx context.Context) (err error) {
	m.coreUse = map[*runner.Report]CoreUse{}
	m.core, err = isolateLeader(ctx, m.lab)
	return err
}

// CoreUse returns what the leader's core has done in a run after [Meter.IsolateLeader].
func (m *Meter) CoreUse(run *runner.Report) CoreUse { return m.coreUse[run] }

// AttachMode is the attach mode of all nodes.
func (m *Meter) AttachMode() string { return m.attachMode }

func (m *Meter) stores(n int) []runner.Store {
	stores := make([]runner.Store, n)
	for i := range stores {
		stores[i] = &runner.Anode{DB: m.dbs[i%len(m.dbs)]}
	}
	return stores
}

// Load configures one run.
type Load struct {
	Clients int
	// Rate is the number of operations per second; 0 is as many as possible.
	Rate float64
	// Offloads is [All], [None], or a comma-separated list.
	Offloads string
	For      time.Duration
}

// Run measures once.
func (m *Meter) Run(ctx context.Context, l Load) (*runner.Report, error) {
	report, _, err := m.measure(ctx, l)
	return report, err
}

func (m *Meter) measure(ctx context.Context, l Load) (*runner.Report, counts, error) {
	if err := m.switchTo(ctx, l.Offloads); err != nil {
		return nil, counts{}, err
	}
	before, err := m.lab.count(ctx)
	if err != nil {
		return nil, counts{}, err
	}
	report, err := m.run(ctx,
		runner.Config{Workload: m.work, Stores: m.stores(l.Clients), Rate: l.Rate,
			Warmup: min(maxWarmup, l.For/4), For: l.For, Timeout: opTimeout})
	if err != nil {
		return nil, counts{}, err
	}
	after, err := m.lab.count(ctx)
	return report, after.minus(before), err
}

// run runs a load. What it reads from the leader begins after the warm-up.
func (m *Meter) run(ctx context.Context, cfg runner.Config) (*runner.Report, error) {
	if m.readUses != nil {
		return m.runReads(ctx, cfg)
	}
	if m.core != nil {
		warmup := cfg
		warmup.For, warmup.Warmup, cfg.Warmup = cfg.Warmup, 0, 0
		_, _ = runner.Run(ctx, warmup) // a lasting failure also ends the run
	}
	return m.runOnce(ctx, cfg)
}

// runOnce runs a load, and reads the leader's core before and after it.
func (m *Meter) runOnce(ctx context.Context, cfg runner.Config) (*runner.Report, error) {
	if m.core == nil {
		return runner.Run(ctx, cfg)
	}
	before, err := m.core.read()
	if err != nil {
		return nil, err
	}
	report, err := runner.Run(ctx, cfg)
	if err != nil {
		return nil, err
	}
	after, err := m.core.read()
	m.coreUse[report] = after.perOp(before, report.OpsPerSecond*report.Seconds)
	return report, errors.Join(err, m.core.stillLeads(ctx))
}

// switchTo sets the offloads and waits until every replica has applied them.
func (m *Meter) switchTo(ctx context.Context, way string) error {
	if err := m.lab.SetOffloads(ctx, way); err != nil {
		return err
	}
	if way != All && !strings.Contains(way, "ack") {
		return nil
	}
	for until := time.Now().Add(settleTime); ; time.Sleep(5 * time.Millisecond) {
		now, err := m.lab.count(ctx)
		if err != nil {
			return err
		}
		if now.armed == m.lab.Shards()*(m.lab.Replicas()-1) {
			return nil
		}
		if time.Now().After(until) {
			return errors.New("the followers' programs are not armed: `anode status --admin` says why")
		}
		// The kernel programs of the followers are armed by messages of the leader.
		if err := m.dbs[0].Put(ctx, "armed", nil); err != nil {
			return err
		}
	}
}
