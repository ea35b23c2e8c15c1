package main

import (
	"context"
	"errors"
	"runtime"

	"github.com/gomodule/redigo/redis"

	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
)

// maxPipeline bounds the commands that are sent together, and those that wait for that.
const maxPipeline = 1024

// redisCommit sets keys if those that were read still have their values. Its keys are those that
// were read and then those to write. Its arguments are the values that were read, empty for an
// absent key, and then the new value. WATCH would need a connection for each transaction.
var redisCommit = redis.NewScript(-1, `
for i = 1, #ARGV - 1 do
	if (redis.call('GET', KEYS[i]) or '') ~= ARGV[i] then return 0 end
end
for i = #ARGV, #KEYS do redis.call('SET', KEYS[i], ARGV[#ARGV]) end
return 1`)

// redisClient executes the operations of a workload at the primary. It is safe for concurrent use.
// Reads have a connection of their own, because WAIT blocks that of the writes.
type redisClient struct{ reads, writes *pipeline }

func dialRedis(ctx context.Context, addr string) (c *redisClient, err error) {
	c = &redisClient{}
	if c.reads, err = dialPipeline(ctx, addr, false); err != nil {
		return nil, err
	}
	if c.writes, err = dialPipeline(ctx, addr, true); err != nil {
		c.reads.stop(errClosed)
		return nil, err
	}
	return c, nil
}

func (c *redisClient) Close() error {
	c.reads.stop(errClosed)
	c.writes.stop(errClosed)
	return nil
}

func (c *redisClient) Do(ctx context.Context, op *workload.Op) runner.Outcome {
	return execute(ctx, op, c.attempt)
}

func (c *redisClient) attempt(ctx context.Context, op *workload.Op) (done bool, missing int, err error) {
	if len(op.Reads) == 0 && len(op.Writes) == 1 {
		_, err = c.writes.do(ctx, "SET", op.Writes[0], op.Value)
		return true, 0, err
	}
	var values []any
	var last []byte
	if len(op.Reads) > 0 {
		if values, err = redis.Values(c.reads.do(ctx, "MGET", appendKeys(nil, op.Reads)...)); err != nil {
			return false, 0, err
		}
	}
	for _, v := range values {
		var found bool
		if last, found = v.([]byte); !found {
			missing++
		}
	}
	if len(op.Writes) == 0 {
		return true, missing, nil
	}
	args := []any{redisCommit.Hash(), len(op.Reads) + len(op.Writes)}
	args = append(appendKeys(appendKeys(args, op.Reads), op.Writes), values...)
	done, err = redis.Bool(c.writes.do(ctx, "EVALSHA", append(args, newValue(op, last))...))
	return done, missing, err
}

func appendKeys(args []any, keys []string) []any {
	for _, key := range keys {
		args = append(args, key)
	}
	return args
}

// pipeline sends the commands of all goroutines together, as anode's SDK does.
type pipeline struct {
	conn redis.Conn
	// wait means that each batch ends with WAIT 1, so that a replica has it before it is answered.
	wait     bool
	commands chan *redisCommand
	running  context.Context
	stop     context.CancelCauseFunc
}

type redisCommand struct {
	name  string
	args  []any
	reply chan any
}

func dialPipeline(ctx context.Context, addr string, wait bool) (*pipeline, error) {
	conn, err := redis.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	p := &pipeline{conn: conn, wait: wait, commands: make(chan *redisCommand, maxPipeline)}
	p.running, p.stop = context.WithCancelCause(context.Background())
	context.AfterFunc(p.running, func() { _ = conn.Close() })
	go func() { p.stop(p.run()) }()
	return p, nil
}

func (p *pipeline) do(ctx context.Context, name string, args ...any) (any, error) {
	c := &redisCommand{name, args, make(chan any, 1)}
	select {
	case p.commands <- c:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	select {
	case reply := <-c.reply:
		err, _ := reply.(error)
		return reply, err
	case <-p.running.Done():
		return nil, context.Cause(p.running)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// run sends batches until the pipeline is stopped or the connection fails.
func (p *pipeline) run() error {
	var batch []*redisCommand
	for {
		if len(batch) > 1 {
			runtime.Gosched() // the callers that were answered can join the next batch
		}
		select {
		case c := <-p.commands:
			batch = append(batch[:0], c)
		case <-p.running.Done():
			return nil
		}
		for range len(p.commands) {
			batch = append(batch, <-p.commands)
		}
		if err := p.exchange(batch); err != nil {
			return err
		}
	}
}

func (p *pipeline) exchange(batch []*redisCommand) error {
	for _, c := range batch {
		if err := p.conn.Send(c.name, c.args...); err != nil {
			return err
		}
	}
	if p.wait {
		if err := p.conn.Send("WAIT", 1, 0); err != nil {
			return err
		}
	}
	replies, err := redis.Values(p.conn.Do("")) // the replies to all that was sent
	if err != nil {
		return err
	}
	if replicas, _ := replies[len(replies)-1].(int64); p.wait && replicas < 1 {
		return errors.New("no replica of Redis has acknowledged the write")
	}
	for i, c := range batch {
		c.reply <- replies[i]
	}
	return nil
}
