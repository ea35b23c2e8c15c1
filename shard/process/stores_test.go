package process

import (
	"context"
	"runtime/metrics"
	"testing"
	"testing/synctest"
	"time"
)

func TestACollectionFollowsACompaction(t *testing.T) {
	if wrong := compactionUnnoticed(t); wrong != "" {
		t.Error(wrong)
	}
}

func compactionUnnoticed(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		m := NewMemory(0, 1)
		go m.relieve(ctx)
		for _, c := range []struct {
			event       string
			data, gaps  int64
			collections uint64
		}{{"a load", 1000, 0, 0}, {"deletes", 300, 700, 0}, {"a compaction", 300, 10, 1}, {"a few deletes", 295, 5, 0}} {
			before := forcedCollections()
			m.SetStores(c.data<<20, c.gaps<<20)
			time.Sleep(time.Minute)
			if forcedCollections()-before != c.collections {
				wrong = "the wrong number of collections after " + c.event
			}
		}
	})
	return wrong
}

func forcedCollections() uint64 {
	samples := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64()
}
