package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/gomodule/redigo/redis"

	"github.com/anodekv/anode/bench/launch"
)

// redisSystem is a primary and two replicas of the program redis-server. Each has an append-only
// file that it syncs once a second by default, which comes closest to anode's durability async.
type redisSystem struct {
	launch.Group
	parent  string // where the system creates its directory
	fsync   string // the setting appendfsync
	primary string
	pool    pool[*redisClient]
}

func newRedisSystem(parent string, conns int) *redisSystem {
	return &redisSystem{parent: parent, fsync: "everysec", pool: pool[*redisClient]{size: conns}}
}

func (s *redisSystem) Name() string { return "redis" }

func (s *redisSystem) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.startNodes(); err != nil {
		return err
	}
	return await(ctx, "Redis", s.Processes[0], s.prepare)
}

func (s *redisSystem) startNodes() error {
	program, err := exec.LookPath("redis-server")
	if err != nil {
		return fmt.Errorf("install Redis: %w", err)
	}
	if err := s.MakeDir(s.parent, "redis-peers-"); err != nil {
		return err
	}
	addrs, err := freeAddrs(nodes)
	if err != nil {
		return err
	}
	var replicaOf []string
	for _, addr := range addrs {
		host, port, _ := strings.Cut(addr, ":")
		dir := filepath.Join(s.Dir, port)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		args := []string{"--bind", host, "--port", port, "--dir", dir, "--logfile", "/dev/stderr",
			"--save", "", "--appendonly", "yes", "--appendfsync", s.fsync, "--repl-diskless-sync-delay", "0"}
		if err := s.Spawn("redis at port "+port, program, append(args, replicaOf...)...); err != nil {
			return err
		}
		if replicaOf == nil {
			s.primary, replicaOf = addr, []string{"--replicaof", host, port}
		}
	}
	return nil
}

// prepare loads the script for commits. It fails until both replicas acknowledge writes.
func (s *redisSystem) prepare(ctx context.Context) error {
	conn, err := redis.DialContext(ctx, "tcp", s.primary, redis.DialReadTimeout(opTimeout))
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Do("SET", "ready", ""); err != nil {
		return err
	}
	n, err := redis.Int(conn.Do("WAIT", nodes-1, 100))
	if err != nil {
		return err
	}
	if n < nodes-1 {
		return fmt.Errorf("%d replicas follow the primary", n)
	}
	return redisCommit.Load(conn)
}

func (s *redisSystem) Client(ctx context.Context) (client, error) {
	conn, own, err := s.pool.take(ctx, func(ctx context.Context) (*redisClient, error) { return dialRedis(ctx, s.primary) })
	return client{conn, own}, err
}

func (s *redisSystem) Stop() {
	s.pool.close()
	s.Remove()
}
