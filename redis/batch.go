package redis

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/redis/internal/command"
)

const (
	// maxBatch bounds the requests of one transaction.
	maxBatch = 256
	// shardWait is how long a batch waits for the previous one of its shard, to grow meanwhile. It
	// is short, because the previous one may wait for a locked key.
	shardWait = time.Millisecond
	// keyWait is how long a batch waits for those with a common key, to avoid conflicts.
	keyWait = time.Second
)

// batch is requests of several connections that run as one transaction. Each connection waits for
// its replies, so any order among them is correct. The connection that opens a batch runs it.
//
// Batches wait for each other only to save work. The shards validate every transaction.
type batch struct {
	number   uint64
	requests []*request
	keys     []string
	// after has the batches to wait for. Invariant: their numbers are lower, so there is no cycle.
	after  []*batch
	closed bool // no further request may join
	// unanswered is set before done if the requests must run again, in the batches of their keys.
	unanswered bool
	done       chan struct{}
}

// batches has the newest unfinished batch of each key, and of each shard and access.
type batches struct {
	mu      sync.Mutex // also protects each batch until it is closed
	opened  uint64
	byKey   map[string]*batch
	byShard map[shardAccess]*batch
	keyWait time.Duration // keyWait, except in tests
}

// access is a set of ways in which commands use their keys.
type access uint8

const (
	readsKeys     access = 1 << iota // and nothing else, in one round trip
	readsFew                         // elements of one collection, in several round trips
	readsElements                    // any number of them, or very many keys
	writesBlindly
	updates
)

type shardAccess struct {
	shard uint32
	how   access
	bulky bool
	// collection is the key of a batch that reads few elements. Other collections would add their
	// conflicts.
	collection string
}

func (bs *batches) init() {
	bs.byKey, bs.byShard, bs.keyWait = map[string]*batch{}, map[shardAccess]*batch{}, keyWait
}

func accessOf(requests []request) (how access) {
	for i := range requests {
		if requests[i].isConditional() {
			return updates
		}
		for _, cl := range requests[i].calls() {
			how |= cl.access()
		}
	}
	return how
}

func (cl *call) access() access {
	switch {
	case cl.eval != nil && cl.eval.readOnly:
		return readsElements
	case cl.data == nil:
		return updates
	case cl.data.Blind(cl.args):
		return writesBlindly
	case cl.data.Flags&command.Write != 0:
		return updates
	}
	switch cl.data.Name {
	case "get", "mget", "exists", "strlen", "type", "ttl", "pttl", "hlen", "llen", "scard", "zcard", "xlen":
		return readsKeys
	case "hget", "hmget", "hexists", "hstrlen", "sismember", "smismember", "lindex", "zscore", "zmscore":
		return readsFew
	}
	return readsElements
}

// submit runs the requests of one connection, which use the keys, and writes their replies.
func (s *server) submit(requests []request, keys []string) {
	bytes := argumentBytes(requests)
	bulky := bytes > bulkyBytes
	if bulky && s.db.Shards() > 1 {
		var shards shardSet
		for _, key := range keys {
			shards |= 1 << (s.ownerOf(key) % 64)
		}
		if err := s.shares.take(shards, bytes, s.budget, s.Timeout/stuckPart); err != nil {
			var refused batch
			refused.add(requests)
			fail(refused.requests, err)
			return
		}
		defer func() { s.shares.release(shards, bytes, s.budget, requests[0].err == nil) }()
	}
	how := accessOf(requests)
	if how == readsKeys && len(keys) > maxBatch { // it fills a transaction alone
		how = readsElements
	}
	shard, oneShard := s.shardOf(keys)
	// Such requests cannot conflict, so those of a whole shard can share a transaction.
	if oneShard && (how == readsKeys || how == writesBlindly) && s.submitByShard(shardAccess{shard, how, bulky, ""}, requests, keys) {
		return
	}
	writes := how&(writesBlindly|updates) != 0
	needed := keys
	for i := 0; writes && i < len(requests) && len(needed) == len(keys); i++ {
		if requests[i].publishes() {
			needed = append(slices.Clip(keys), messagePrefix)
			_, oneShard = s.shardOf(needed)
		}
	}
	if !oneShard && (writes || len(requests) > 1) {
		if down := s.awaitShards(needed); down != nil {
			s.submitAround(down, requests)
			return
		}
	}
	// Other reads take turns with writers only after a conflict.
	var answered bool
	switch {
	case writes:
	case how == readsFew && len(keys) == 1:
		answered = s.submitByShard(shardAccess{shard, how, bulky, keys[0]}, requests, keys)
	default:
		var alone batch
		alone.add(requests)
		answered = s.tryRead(alone.requests)
	}
	if !answered {
		s.submitByKeys(requests, keys)
	}
}

// shardOf returns the shard of keys, if they have one in common.
func (s *server) shardOf(keys []string) (shard uint32, ok bool) {
	if len(keys) == 0 {
		return 0, false
	}
	shard = s.ownerOf(keys[0])
	return shard, !slices.ContainsFunc(keys[1:], func(key string) bool { return s.ownerOf(key) != shard })
}

// tryRead runs requests that only read, without waiting for the writers of their keys. It reports
// whether it has answered them.
func (s *server) tryRead(requests []*request) bool {
	ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
	defer cancel()
	err := s.transact(ctx, requests, true)
	if !answersRead(ctx, err) {
		return false
	}
	s.failOrRepeat(requests, err)
	return true
}

// answersRead reports whether the result of [server.tryRead] is final. Other errors are the
// server's own, or may concern only one of the requests, also if they come as the time ends.
func answersRead(ctx context.Context, err error) bool {
	return err == nil || errors.Is(err, client.ErrUnavailable) || ctx.Err() != nil && isTemporary(err)
}

// submitByShard runs requests in a batch of their shard. It returns false for writes that would
// make the batch of one of their keys fail, and for reads of a collection that have met a conflict.
func (s *server) submitByShard(at shardAccess, requests []request, keys []string) bool {
	bs := &s.batches
	bs.mu.Lock()
	if at.how == writesBlindly && bs.newest(keys) != nil {
		bs.mu.Unlock()
		return false
	}
	last := bs.byShard[at]
	b := bs.join(last, requests)
	if b == last {
		bs.mu.Unlock()
		<-b.done
		return !b.unanswered
	}
	b.waitFor(last)
	bs.byShard[at] = b
	bs.mu.Unlock()

	runtime.Gosched() // lets the other connections that are ready join
	bs.close(b, shardWait)
	if at.how == readsFew {
		b.unanswered = !s.tryRead(b.requests)
	} else {
		s.runRequests(b.requests)
	}
	bs.mu.Lock()
	if bs.byShard[at] == b {
		delete(bs.byShard, at)
	}
	bs.mu.Unlock()
	close(b.done)
	return !b.unanswered
}

// submitByKeys runs requests after those that have a key in common with them. Then it serves the
// clients that are blocked on the keys. requests may be empty.
func (s *server) submitByKeys(requests []request, keys []string) {
	bs := &s.batches
	bs.mu.Lock()
	last := bs.newest(keys)
	b := bs.join(last, requests)
	for _, key := range keys {
		if before := bs.byKey[key]; before != b {
			b.waitFor(before)
			b.keys, bs.byKey[key] = append(b.keys, key), b
		}
	}
	bs.mu.Unlock()
	if b == last {
		<-b.done
		return
	}

	bs.close(b, bs.keyWait)
	s.runWithBlocked(b)
	bs.mu.Lock()
	for _, key := range b.keys {
		if bs.byKey[key] == b {
			delete(bs.byKey, key)
		}
	}
	bs.mu.Unlock()
	close(b.done)
}

// newest returns the newest batch with one of the keys, or nil.
func (bs *batches) newest(keys []string) (newest *batch) {
	for _, key := range keys {
		if b := bs.byKey[key]; b != nil && (newest == nil || b.number > newest.number) {
			newest = b
		}
	}
	return newest
}

// awaitIdle waits until a key has no batch, up to a limit.
func (bs *batches) awaitIdle(key string, limit time.Duration) {
	for timeout := time.After(limit); ; {
		bs.mu.Lock()
		b := bs.byKey[key]
		bs.mu.Unlock()
		if b == nil {
			return
		}
		select {
		case <-b.done:
		case <-timeout:
			return
		}
	}
}

// join adds requests to b, or to a new batch if b cannot take them. An EXEC after WATCH gets a
// batch of its own, because its condition must not apply to others.
func (bs *batches) join(b *batch, requests []request) *batch {
	alone := len(requests) == 1 && requests[0].isConditional()
	if b == nil || b.closed || alone || len(b.requests)+len(requests) > maxBatch {
		bs.opened++
		b = &batch{number: bs.opened, closed: alone, done: make(chan struct{})}
	}
	b.add(requests)
	return b
}

func (b *batch) add(requests []request) {
	for i := range requests {
		b.requests = append(b.requests, &requests[i])
	}
}

func (b *batch) waitFor(before *batch) {
	if before != nil && !slices.Contains(b.after, before) {
		b.after = append(b.after, before)
	}
}

// close waits for earlier batches, up to a limit, and then closes b.
func (bs *batches) close(b *batch, limit time.Duration) {
	var timeout <-chan time.Time
	for before := bs.next(b, false); before != nil; {
		if timeout == nil {
			timeout = time.After(limit)
		}
		select {
		case <-before.done:
			before = bs.next(b, false)
		case <-timeout:
			before = bs.next(b, true)
		}
	}
}

// runRequests runs the requests of a batch, if there are any.
func (s *server) runRequests(requests []*request) {
	if len(requests) > 0 {
		ctx, cancel := context.WithTimeout(s.ctx, s.Timeout)
		defer cancel()
		s.execute(ctx, requests)
	}
}

// next returns the next batch that b waits for. If there is none, or if b is late, it closes b.
func (bs *batches) next(b *batch, late bool) (before *batch) {
	bs.mu.Lock()
	defer bs.mu.Unlock()
	if late || len(b.after) == 0 {
		b.closed, b.after = true, nil
		return nil
	}
	before, b.after = b.after[0], b.after[1:]
	return before
}
