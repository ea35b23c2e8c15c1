package main

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
)

const (
	// postgresConns bounds the connections. Each is a process of the server.
	postgresConns = 32
	// postgresPipelines is the number of shared pipelines for reads, and of those for puts.
	postgresPipelines = 2
	// postgresQueue bounds the statements that wait for a pipeline.
	postgresQueue = 1024
)

// pgx prepares each statement once for each connection.
const (
	sqlGet    = "SELECT k, v FROM kv WHERE k = $1"
	sqlGetAll = "SELECT k, v FROM kv WHERE k = ANY($1)"
	sqlScan   = "SELECT k, v FROM kv WHERE k >= $1 ORDER BY k LIMIT $2"
	sqlLock   = sqlGetAll + " ORDER BY k FOR NO KEY UPDATE"
	sqlUpdate = "UPDATE kv SET v = $2 WHERE k = ANY($1)"
	sqlPut    = "INSERT INTO kv VALUES ($1, $2) ON CONFLICT (k) DO UPDATE SET v = $2"
	sqlPutAll = "INSERT INTO kv SELECT unnest($1::text[]), $2 ON CONFLICT (k) DO UPDATE SET v = $2"
	sqlChange = "UPDATE kv SET v = $2 WHERE k = $1 RETURNING v"
	sqlAdd    = "INSERT INTO kv VALUES ($1, '1') ON CONFLICT (k) DO UPDATE SET v = (encode(kv.v, 'escape')::bigint + 1)::text::bytea"
)

// postgresClient executes the operations of all callers. Reads and puts share pipelines, and the
// puts of one batch share a commit, as they do in anode. A transaction has a connection to itself.
// All writers lock rows in the order of their keys, so none is ever retried.
type postgresClient struct {
	pool        *pgxpool.Pool
	reads, puts chan *statement
	cancel      context.CancelFunc
	pipelines   sync.WaitGroup
}

// statement is an operation that waits for a pipeline.
type statement struct {
	sql, key string
	args     []any
	rows     int
	done     chan error
}

func dialPostgres(ctx context.Context, primary string) (*postgresClient, error) {
	// The pool would test a connection that has been idle, which costs a round trip.
	cfg, err := pgxpool.ParseConfig(fmt.Sprintf("%s pool_min_conns=%d pool_max_conns=%[2]d", primary, postgresConns))
	if err != nil {
		return nil, err
	}
	cfg.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	c := &postgresClient{reads: make(chan *statement, postgresQueue), puts: make(chan *statement, postgresQueue)}
	ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if c.pool, err = pgxpool.NewWithConfig(ctx, cfg); err != nil {
		return nil, err
	}
	for range postgresPipelines {
		c.pipelines.Go(func() { c.pipeline(ctx, c.reads) })
		c.pipelines.Go(func() { c.pipeline(ctx, c.puts) })
	}
	return c, nil
}

func (c *postgresClient) close() {
	c.cancel()
	c.pipelines.Wait()
	c.pool.Close()
}

func (c *postgresClient) Do(ctx context.Context, op *workload.Op) runner.Outcome {
	s, queue := &statement{done: make(chan error, 1)}, c.reads
	switch {
	case op.Kind == workload.Add:
		return runner.Outcome{Err: errNotOffered}
	case op.Kind == workload.Transfer, op.Kind == workload.Fee:
		return c.changeHot(ctx, op)
	case op.Kind == workload.Scan:
		s.sql, s.args = sqlScan, []any{op.Reads[0], op.ScanKeys}
	case len(op.Writes) == 0 && len(op.Reads) == 1:
		s.sql, s.args = sqlGet, []any{op.Reads[0]}
	case len(op.Writes) == 0:
		s.sql, s.args = sqlGetAll, []any{slices.Clone(op.Reads)}
	case len(op.Reads) > 0:
		return c.transact(ctx, op)
	case len(op.Writes) > 1:
		_, err := c.pool.Exec(ctx, sqlPutAll, slices.Sorted(slices.Values(op.Writes)), op.Value)
		return runner.Outcome{Err: err}
	default:
		s.sql, s.key, s.args, queue = sqlPut, op.Writes[0], []any{op.Writes[0], bytes.Clone(op.Value)}, c.puts
	}
	for {
		select {
		case queue <- s:
			queue = nil
		case err := <-s.done:
			return runner.Outcome{Missing: max(0, len(op.Reads)-s.rows), Err: err}
		case <-ctx.Done():
			return runner.Outcome{Err: ctx.Err()}
		}
	}
}

// pipeline sends all statements that wait in one batch, again and again.
func (c *postgresClient) pipeline(ctx context.Context, queue <-chan *statement) {
	for {
		var all []*statement
		select {
		case s := <-queue:
			all = append(all, s)
		case <-ctx.Done():
			return
		}
		for range len(queue) {
			select {
			case s := <-queue:
				all = append(all, s)
			default: // the other pipeline has taken it
			}
		}
		slices.SortFunc(all, func(a, b *statement) int { return strings.Compare(a.key, b.key) })
		var batch pgx.Batch
		for _, s := range all {
			batch.Queue(s.sql, s.args...).Query(func(rows pgx.Rows) error {
				for rows.Next() {
					s.rows++
				}
				return rows.Err()
			})
		}
		err := c.pool.SendBatch(ctx, &batch).Close()
		for _, s := range all {
			s.done <- err
		}
	}
}

// changeHot is the best form of a transaction with a hot row: the server computes, all takes one
// round trip, and that row comes last. So it is locked only for the commit.
func (c *postgresClient) changeHot(ctx context.Context, op *workload.Op) runner.Outcome {
	var batch pgx.Batch // one transaction
	for _, key := range slices.Backward(op.Writes) {
		batch.Queue(sqlChange, key, op.Value)
	}
	if op.Kind == workload.Fee {
		batch.Queue(sqlAdd, workload.FeeKey)
	}
	return runner.Outcome{Err: c.pool.SendBatch(ctx, &batch).Close()}
}

// transact takes two round trips: one begins, locks and reads, and the other writes and commits.
func (c *postgresClient) transact(ctx context.Context, op *workload.Op) (out runner.Outcome) {
	conn, err := c.pool.Acquire(ctx)
	if err != nil {
		return runner.Outcome{Err: err}
	}
	defer conn.Release() // which closes it if the transaction is still open
	keys := slices.Compact(slices.Sorted(slices.Values(slices.Concat(op.Reads, op.Writes))))
	var first, second pgx.Batch
	var key string
	var value []byte
	write := sqlPutAll
	out.Missing = len(op.Reads)
	first.Queue("BEGIN")
	first.Queue(sqlLock, keys).Query(func(rows pgx.Rows) error {
		found, err := pgx.ForEachRow(rows, []any{&key, &value}, func() error {
			if slices.Contains(op.Reads, key) {
				out.Missing--
			}
			return nil
		})
		if int(found.RowsAffected()) == len(keys) {
			write = sqlUpdate
		}
		return err
	})
	if out.Err = conn.SendBatch(ctx, &first).Close(); out.Err != nil {
		return out
	}
	second.Queue(write, op.Writes, newValue(op, value))
	second.Queue("COMMIT")
	out.Err = conn.SendBatch(ctx, &second).Close()
	return out
}
