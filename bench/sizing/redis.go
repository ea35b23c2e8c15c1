package sizing

import (
	"cmp"
	"context"
	"net"
	"os"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/anodekv/anode/bench/launch"
)

// redisSystem is a primary, which is server 0, and two replicas.
type redisSystem struct {
	*run
	dbs []*redis.Client
}

func (r *redisSystem) measure(ctx context.Context) error {
	const last = launch.Nodes - 1
	r.group = &launch.Group{}
	defer func() {
		for _, db := range r.dbs {
			_ = db.Close() // nothing is left to write
		}
		r.group.Remove()
	}()
	spawn := func() error { return r.spawn(ctx) }
	return steps(
		func() error { return r.group.MakeDir("", "redis-sizing-") }, spawn, spawn, spawn,
		func() error { return r.inStep(ctx, 1, 2) },
		func() error { return r.until(ctx, last, noRewrite) },
		func() error { return r.load(ctx) },
		func() error { return r.restart(ctx, last) },
		func() error { return r.until(ctx, 0, noRewrite) }, // a rewrite would delay the copy
		func() error { return r.empty(last) },
		func() error { return r.timed("copy_s", func() error { return r.rejoin(ctx, last) }) },
		func() error { return r.checkCount(r.dbs[last].DBSize(ctx).Result()) })
}

// Lines of INFO.
const (
	hasLoaded = "loading:0"
	noRewrite = "aof_rewrite_in_progress:0"
	linkIsUp  = "master_link_status:up"
)

// spawn starts the next server. It becomes a replica only in [redisSystem.inStep], so that a
// restart does not begin a copy that nobody measures.
func (r *redisSystem) spawn(ctx context.Context) error {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	server, addr := len(r.dbs), free.Addr().String()
	host, port, _ := strings.Cut(addr, ":")
	r.dbs = append(r.dbs, redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: time.Minute, PoolSize: callers}))
	err = cmp.Or(free.Close(), os.Mkdir(r.group.DataDir(server), 0o700),
		r.group.Spawn("redis-server at "+addr, r.plan.Redis, "--bind", host, "--port", port, "--dir", r.group.DataDir(server),
			"--logfile", "/dev/stderr", "--save", "", "--appendonly", "yes", "--repl-diskless-sync-delay", "0",
			"--client-output-buffer-limit", "replica", "0", "0", "0", "--shutdown-on-sigterm", "now", "force"))
	if err != nil {
		return err
	}
	return r.until(ctx, server, hasLoaded)
}

// until waits for a line of INFO. It dials first, because go-redis backs off after a refusal.
func (r *redisSystem) until(ctx context.Context, server int, line string) error {
	return r.await(ctx, server, "reports "+line, func() bool {
		conn, err := net.Dial("tcp", r.dbs[server].Options().Addr)
		return err == nil && conn.Close() == nil && strings.Contains(r.dbs[server].Info(ctx).Val(), "\n"+line)
	})
}

func (r *redisSystem) write(ctx context.Context, pairs map[string][]byte) error {
	pipe := r.dbs[0].Pipeline()
	for key, value := range pairs {
		pipe.Set(ctx, key, value, 0)
	}
	_, err := pipe.Exec(ctx)
	return err
}

// inStep compares numbers of keys, which is enough after a load and after a copy without writes.
func (r *redisSystem) inStep(ctx context.Context, servers ...int) error {
	host, port, _ := strings.Cut(r.dbs[0].Options().Addr, ":")
	keys, err := r.dbs[0].DBSize(ctx).Result()
	for _, server := range servers {
		if db := r.dbs[server]; server != 0 && err == nil {
			err = steps(
				func() error { return r.until(ctx, server, hasLoaded) },
				func() error { return db.Do(ctx, "REPLICAOF", host, port).Err() }, // a replica ignores it
				func() error { return r.until(ctx, server, linkIsUp) },
				func() error {
					return r.await(ctx, server, "has all keys", func() bool { return db.DBSize(ctx).Val() == keys })
				})
		}
	}
	return err
}

// restart times the start of a replica, beside the same steady writer as for anode.
func (r *redisSystem) restart(ctx context.Context, server int) error {
	r.stop(server)
	_, err := r.underPuts(ctx, r.steadyRate(), func() error {
		return r.timed("start_s", func() error { return r.group.Respawn(server) }, func() error { return r.until(ctx, server, hasLoaded) })
	})
	return cmp.Or(err, r.checkCount(r.dbs[server].DBSize(ctx).Result()))
}
