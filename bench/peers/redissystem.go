package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
)

const (
	redisNodes = 3
	// redisStartTimeout covers the start of three processes and the first copy to the replicas.
	redisStartTimeout = time.Minute
)

// redisSystem is a primary and two replicas of the program redis-server. Each has an append-only
// file that it syncs once a second, which comes closest to anode's durability async.
type redisSystem struct {
	conns   int    // pairs of connections that all clients share; 0 gives each its own
	parent  string // where the system creates its directory
	dir     string
	nodes   []*process
	primary string

	shared []*redisClient
	taken  int
}

func (s *redisSystem) Name() string { return "redis" }

func (s *redisSystem) Start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, redisStartTimeout)
	defer cancel()
	if err := s.startNodes(); err != nil {
		return err
	}
	for err := s.prepare(ctx); err != nil; err = s.prepare(ctx) {
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for Redis: %w; the end of its output: %s", err, &s.nodes[0].stderr)
		case <-time.After(20 * time.Millisecond):
		}
	}
	for range s.conns {
		c, err := dialRedis(ctx, s.primary)
		if err != nil {
			return err
		}
		s.shared = append(s.shared, c)
	}
	return nil
}

func (s *redisSystem) startNodes() error {
	program, err := exec.LookPath("redis-server")
	if err != nil {
		return fmt.Errorf("install Redis: %w", err)
	}
	if s.dir, err = os.MkdirTemp(s.parent, "redis-peers-"); err != nil {
		return err
	}
	urls, err := freeURLs(redisNodes)
	if err != nil {
		return err
	}
	var replicaOf []string
	for _, url := range urls {
		host, port, err := net.SplitHostPort(strings.TrimPrefix(url, "http://"))
		if err != nil {
			return err
		}
		dir := filepath.Join(s.dir, port)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return err
		}
		args := []string{"--bind", host, "--port", port, "--dir", dir, "--logfile", "/dev/stderr",
			"--save", "", "--appendonly", "yes", "--appendfsync", "everysec", "--repl-diskless-sync-delay", "0"}
		p, err := startProcess("redis at port "+port, program, append(args, replicaOf...)...)
		if err != nil {
			return err
		}
		s.nodes = append(s.nodes, p)
		if replicaOf == nil {
			s.primary, replicaOf = net.JoinHostPort(host, port), []string{"--replicaof", host, port}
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
	n, err := redis.Int(conn.Do("WAIT", redisNodes-1, 100))
	if err != nil {
		return err
	}
	if n < redisNodes-1 {
		return fmt.Errorf("%d replicas follow the primary", n)
	}
	return redisCommit.Load(conn)
}

func (s *redisSystem) Client(ctx context.Context) (client, error) {
	if s.conns == 0 {
		return dialRedis(ctx, s.primary)
	}
	s.taken++
	return sharedRedis{s.shared[s.taken%s.conns]}, nil
}

func (s *redisSystem) Stop() {
	for _, c := range s.shared {
		_ = c.Close()
	}
	for _, p := range s.nodes {
		p.stop(stopTimeout)
	}
	if s.dir != "" {
		_ = os.RemoveAll(s.dir)
	}
}

// sharedRedis is a client that leaves its connections open when it is closed.
type sharedRedis struct{ *redisClient }

func (sharedRedis) Close() error { return nil }
