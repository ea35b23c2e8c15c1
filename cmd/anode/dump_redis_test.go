package main_test

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/client/anodetest"
	"github.com/anodekv/anode/cmd/anode/internal/dump"
	"github.com/anodekv/anode/redis"
)

// redisSession starts a cluster with a Redis server. do checks a command whose reply is one line.
func redisSession(t *testing.T, shards int) (s *session, db *client.Client, do func(command, reply string)) {
	cfg := anodetest.Start(t, anodetest.Nodes(1), anodetest.Shards(shards)).Config()
	db, do, _ = serveRedis(t, cfg)
	return sessionWith(t, cfg), db, do
}

// serveRedis runs a Redis server until stop, or the end of the test.
func serveRedis(t *testing.T, cfg client.Config) (db *client.Client, do func(command, reply string), stop func()) {
	cfg.ReservedKeys = true
	db, err := client.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error)
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	go func() { served <- redis.Serve(ctx, l, db, redis.Config{Timeout: patience, Password: "secret"}) }()
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	stop = sync.OnceFunc(func() { cancel(); conn.Close(); <-served; db.Close() })
	t.Cleanup(stop)
	in := bufio.NewReader(conn)
	do = func(command, reply string) {
		t.Helper()
		fmt.Fprintf(conn, "%s\r\n", command)
		if got, err := in.ReadString('\n'); got != reply+"\r\n" {
			t.Fatalf("%s: %q, %v", command, got, err)
		}
	}
	do("AUTH secret", "+OK")
	return db, do, stop
}

func TestDumpAndRestoreRedisCollections(t *testing.T) {
	t.Parallel()
	s, _, do := redisSession(t, 2)
	do("HSET h f 41", ":1")
	do("ZADD z 1 a 2 b", ":2")
	do("RENAME z renamed", "+OK")
	do("PUBLISH channel message", ":0")
	do("CONFIG SET list-compress-depth 1", "+OK")
	do("SUBSCRIBE channel", "*3")
	file := filepath.Join(t.TempDir(), "a.dump")
	var n counts
	if s.json(&n, "dump", file); n.Keys != 9 {
		t.Fatalf("%d keys, want 2 roots, 2 owners and 5 of elements", n.Keys)
	}

	other, db, do := redisSession(t, 3)
	ctx := within(t, patience)
	before, err := db.Stamp(ctx)
	if err != nil {
		t.Fatal(err)
	}
	other.json(&n, "restore", file)
	do("HINCRBY h f 1", ":42")
	do("ZRANK renamed b", ":1")

	// The clean-up must not find an owner key before its root is there.
	restored := 0
	for commit, err := range db.Watch(ctx, client.WatchOptions{After: before}) {
		if err != nil {
			t.Fatal(err)
		}
		for _, change := range commit.Changes {
			if strings.HasPrefix(change.Key, dump.Owners) {
				if restored != 7 {
					t.Errorf("an owner key was restored after %d other keys", restored)
				}
				return
			}
		}
		for _, change := range commit.Changes {
			if !dump.Omits([]byte(change.Key)) { // the server writes keys of its own
				restored++
			}
		}
	}
}

func TestDumpAndRestoreRedisDatabases(t *testing.T) {
	t.Parallel()
	s, _, do := redisSession(t, 2)
	do("SELECT 1", "+OK")
	do("SET {t}n 1", "+OK")
	do("HSET h f 41", ":1")
	do("MOVE h 15", ":1")
	file := filepath.Join(t.TempDir(), "a.dump")
	s.json(new(counts), "dump", file)
	s.want(1, "", "the cluster is not empty: it has the key", "restore", file)

	other, _, do := redisSession(t, 3)
	other.json(new(counts), "restore", file)
	do("DBSIZE", ":0")
	do("SELECT 1", "+OK")
	do("INCR {t}n", ":2")
	do("SELECT 15", "+OK")
	do("HINCRBY h f 1", ":42")
}

// A clean-up that is still at work would delete the restored elements, too.
func TestRestoreWaitsForTheCleanUp(t *testing.T) {
	t.Parallel()
	s, db, _ := redisSession(t, 1)
	file := filepath.Join(t.TempDir(), "a.dump")
	s.json(new(counts), "dump", file)
	if err := db.Put(t.Context(), dump.Elements+"\x00\x01tfield", nil); err != nil {
		t.Fatal(err)
	}
	s.want(1, "", "elements of deleted Redis keys", "restore", file)
}
