package netns

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/runner/rounds"
	"github.com/anodekv/anode/internal/wire"
)

// benchUser may write the keys of the workloads, which begin with benchPrefix, and no others.
const benchUser, benchPrefix = "bench", runner.Prefix

// EncryptionCase is a load under which two modes of encryption are compared.
type EncryptionCase struct {
	Workload   string `json:"workload"`
	Clients    int    `json:"clients"`
	ValueBytes int    `json:"value_bytes"`
	Keys       int    `json:"keys"`
}

// EncryptionSpec configures [MeasureEncryption].
type EncryptionSpec struct {
	// Cluster configures both clusters. One has no encryption, and the other Cluster.Encryption.
	Cluster Config
	Cases   []EncryptionCase
	Pairs   int
	For     time.Duration
}

// EncryptionRow compares a cluster with encryption and one without. Ratios are with / without,
// medians of the pairs. The other pairs of figures are those with encryption and without.
type EncryptionRow struct {
	EncryptionCase
	Ops           [2]float64 `json:"ops"`
	RatioOps      float64    `json:"ratio_ops"`
	RatioOpsRange [2]float64 `json:"ratio_ops_range"`
	RatioP50      float64    `json:"ratio_p50"`
	RatioCPU      float64    `json:"ratio_cpu"`
	// KernelCommands and KernelProposals are the shares of the followers' commands and proposals
	// that kernel programs took.
	KernelCommands  [2]float64 `json:"kernel_commands"`
	KernelProposals [2]float64 `json:"kernel_proposals"`
	Errors          int64      `json:"errors"`
	StealPercent    float64    `json:"steal_percent"`
}

// MeasureEncryption starts two clusters, and alternates runs of `anode bench` between them. With
// encryption the load runs as a user with limited permissions. It logs a line for each run.
func MeasureEncryption(ctx context.Context, spec EncryptionSpec, log io.Writer) (rows []EncryptionRow, err error) {
	var labs []*Lab
	for i, mode := range []wire.Encryption{spec.Cluster.Encryption, wire.EncryptionOff} {
		cfg := spec.Cluster
		cfg.Name, cfg.Encryption = cfg.Name+strconv.Itoa(i), mode
		l, failed := Up(ctx, cfg)
		if failed != nil {
			return nil, failed
		}
		defer func() { err = errors.Join(err, Down(context.WithoutCancel(ctx), cfg.Name)) }()
		if mode != wire.EncryptionOff {
			if err := l.AddUser(ctx, benchUser, benchPrefix); err != nil {
				return nil, err
			}
		}
		labs = append(labs, l)
	}
	for _, c := range spec.Cases {
		row, err := spec.compare(ctx, c, labs, log)
		if err != nil {
			return nil, fmt.Errorf("%+v: %w", c, err)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

// compare measures one case in both labs. The first one has encryption.
func (s *EncryptionSpec) compare(ctx context.Context, c EncryptionCase, labs []*Lab, log io.Writer) (EncryptionRow, error) {
	row := EncryptionRow{EncryptionCase: c}
	before := make([]counts, len(labs))
	for i, l := range labs { // inserts the keys
		_, err := l.bench(ctx, c, s.For/4)
		if err == nil {
			before[i], err = l.count(ctx)
		}
		if err != nil {
			return row, err
		}
	}
	runs, err := rounds.Run(rounds.Plan{Rounds: s.Pairs}, func(l *Lab) (*runner.Report, error) {
		report, err := l.bench(ctx, c, s.For, "--no-load")
		if err != nil {
			return nil, err
		}
		fmt.Fprintf(log, "encryption %v: ", l.state.Config.Encryption)
		return report, report.Text(log)
	}, labs)
	if err != nil {
		return row, err
	}
	for i, l := range labs {
		after, err := l.count(ctx)
		if err != nil {
			return row, err
		}
		spent := after.minus(before[i])
		row.Ops[i] = math.Round(rounds.Ops.Of(runs[l]).Median)
		row.KernelCommands[i], row.KernelProposals[i] = spent.share(All), part(spent.fastProposals, spent.proposals)
	}
	with, without := runs[labs[0]], runs[labs[1]]
	ops := rounds.Ops.Ratios(with, without)
	row.RatioOps, row.RatioOpsRange = digits(ops.Median), [2]float64{digits(ops.Min), digits(ops.Max)}
	row.RatioP50, row.RatioCPU = digits(rounds.P50.Ratios(with, without).Median), digits(rounds.CPU.Ratios(with, without).Median)
	row.Errors, row.StealPercent = rounds.Failed(with, without), rounds.Steal.Of(with, without).Max
	return row, nil
}

// bench runs `anode bench` among the clients.
func (l *Lab) bench(ctx context.Context, c EncryptionCase, length time.Duration, flags ...string) (*runner.Report, error) {
	args := append([]string{"bench", "-o", "json", "--workload", c.Workload, "--clients", strconv.Itoa(c.Clients),
		"--value-bytes", strconv.Itoa(c.ValueBytes), "--keys", strconv.Itoa(c.Keys),
		"--for", length.String(), "--warmup", min(maxWarmup, length/4).String()}, flags...)
	if l.state.Config.Encryption != wire.EncryptionOff {
		args = append(args, "--key-file", l.CredentialFile(benchUser))
	}
	report, err := rounds.Bench(l.Command(ctx, l.Program(), args...))
	return &report, err
}
