package server_test

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/wait"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
)

// Three rolling restarts change the keys as in docs/operations.md, while encryption is required. No
// client sees an error, and each transaction takes effect once. Those of a user stay open.
func TestSlowKeysChangeUnderLoad(t *testing.T) {
	t.Parallel()
	for name, next := range map[string]wire.Keys{
		"replica": {Replica: newKeys.Replica, Client: bothKeys.Client},
		"client":  {Replica: bothKeys.Replica, Client: newKeys.Client},
		"both":    newKeys,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); changeKeys(t, next) })
	}
}

func changeKeys(t *testing.T, next wire.Keys) {
	s := &secured{elastic: newElastic(t, 3, 2, server.Sync), mode: wire.EncryptionRequired}
	s.adapt = func(cfg *server.Config) { cfg.Encryption = s.mode }
	s.run("n0", "n1", "n2")
	s.awaitLevel()
	s.store(billing())
	holder, byTCP := s.as(clientKey), s.as(billingKey)
	byTCP.Transport = client.TransportTCP
	var counters []*counter
	for i, step := range []wire.Keys{accepting(bothKeys, next), accepting(next, bothKeys), next} {
		switch {
		case i == 0:
			counters = append(counters, s.count(0, s.as(billingKey)), s.count(1, byTCP), s.count(2, holder))
		case i == 1 && next.Client != bothKeys.Client: // the holder of the client key gets both
			counters[2].check()
			holder.AlsoKey = newClientKey[:]
			counters[2] = s.count(3, holder)
		case i == 2 && next.Client != bothKeys.Client:
			counters = append(counters, s.count(4, s.as(newClientKey)))
		}
		s.keys = step
		for _, n := range s.topology.Nodes {
			s.stop(n.Name)
			s.run(n.Name)
			s.settled("n0", "n1", "n2")
			for _, c := range counters {
				goal := c.done.Load() + 3
				s.eventually("a client goes on", func() bool { return c.done.Load() >= goal || t.Failed() })
			}
		}
	}
	for _, c := range counters {
		c.check()
	}
}

// accepting returns a key file that also accepts the keys of another one.
func accepting(keys, also wire.Keys) wire.Keys {
	if also.Replica != keys.Replica {
		keys.AcceptOnly.Replica = also.Replica
	}
	if also.Client != keys.Client {
		keys.AcceptOnly.Client = also.Client
	}
	return keys
}

// counter is a client that counts in all shards at once.
type counter struct {
	done  atomic.Int64
	check func() // stops it, and compares done with what is stored
}

func (s *secured) count(number int, cfg client.Config) *counter {
	db, c := s.connect(cfg), &counter{}
	prefix := fmt.Sprintf("bill/%d/", number)
	keys := []string{keyIn(s.topology, 0, prefix), keyIn(s.topology, 1, prefix)}
	// step fails unless all keys have the number of the steps so far.
	step := func(ctx context.Context, tx *client.Txn) error {
		values, err := tx.GetAll(ctx, keys...)
		for i := 0; err == nil && i < len(keys); i++ {
			if n, _ := strconv.ParseInt(string(values[i]), 10, 64); n != c.done.Load() { // an absent key is 0
				return fmt.Errorf("%s is %d after %d commits", keys[i], n, c.done.Load())
			}
			err = tx.Put(ctx, keys[i], strconv.AppendInt(nil, c.done.Load()+1, 10))
		}
		return err
	}
	run, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ; wait.Sleep(run, 2*time.Millisecond); c.done.Add(1) {
			ctx, cancel := context.WithTimeout(context.Background(), patience)
			err := errors.Join(db.Update(ctx, step), db.Put(ctx, prefix, nil))
			if cancel(); err != nil {
				s.tb.Errorf("client %d: %v", number, err)
				return
			}
		}
	})
	s.tb.Cleanup(func() { stop(); running.Wait() })
	c.check = func() { stop(); running.Wait(); s.must(db.Update(within(s.tb, patience), step)) }
	return c
}
