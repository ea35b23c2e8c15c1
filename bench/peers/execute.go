package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
)

var errNotOffered = errors.New("only anode is measured with additions: choose another workload")

// attempt runs an operation once: it reads, and writes if what it has read is unchanged. done is
// false after a conflict. missing counts the keys that were read and do not exist.
type attempt func(context.Context, *workload.Op) (done bool, missing int, err error)

// execute runs an operation in a system other than anode. After a conflict it backs off by the
// rule of anode's clients, and tries again.
func execute(ctx context.Context, op *workload.Op, try attempt) (out runner.Outcome) {
	if op.Kind == workload.Add {
		return runner.Outcome{Err: errNotOffered}
	}
	if op.Kind == workload.Fee { // they have no additions within a transaction
		keys := []string{op.Reads[0], workload.FeeKey}
		out = execute(ctx, &workload.Op{Kind: workload.Transfer, Reads: keys, Writes: keys, Value: op.Value}, try)
		out.Missing = 0 // nobody has loaded the fees
		return out
	}
	if op.Kind == workload.Scan {
		op = &workload.Op{Kind: workload.Read, Reads: keysFrom(op.Reads[0], op.ScanKeys)}
	}
	var backoff txn.Backoff
	for {
		began := time.Now()
		var done bool
		if done, out.Missing, out.Err = try(ctx, op); done || out.Err != nil {
			return out
		}
		pause := backoff.Next(wire.Duration(time.Since(began)), rand.Float64())
		if !wait.Sleep(ctx, time.Duration(pause)) {
			out.Err = fmt.Errorf("%w: %w", runner.ErrAborted, ctx.Err())
			return out
		}
		out.Retries++
	}
}

// keysFrom returns the keys that a scan finds. They end in successive numbers. So the other systems
// read them by name, and need no ordered index.
func keysFrom(first string, n int) []string {
	keys, key := make([]string, n), []byte(first)
	for i := range keys {
		keys[i] = string(key)
		digit := len(key) - 1
		for ; key[digit] == '9'; digit-- {
			key[digit] = '0'
		}
		key[digit]++
	}
	return keys
}

// newValue returns the value that an operation writes. last is the last one that it has read.
func newValue(op *workload.Op, last []byte) []byte {
	if op.Kind == workload.UpdateField {
		return op.Record(last)
	}
	return op.Value
}
