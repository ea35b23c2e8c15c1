package command

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/anodekv/anode/internal/wait"
)

func TestSlowALargeOldSet(t *testing.T)           { testALargeOldSet(t, 100_002) }
func TestSlowALargeSetOfEqualScores(t *testing.T) { testALargeSetOfEqualScores(t, 100_002) }

func TestSlowCleanUpsChangeNoReply(t *testing.T) {
	h, r := start(t), sortedCommands{rand.New(rand.NewPCG(4, uint64(*transactions))), func(name string) string { return name }}
	h.shape = tinyShape
	redis := startRedis(h)
	ctx, stop := context.WithCancel(t.Context())
	var cleaners sync.WaitGroup
	defer cleaners.Wait()
	defer stop()
	for range 2 {
		cleaners.Go(func() {
			for cl := h.electedCleaner(); wait.Sleep(ctx, 5*time.Millisecond); {
				_ = cl.pass(ctx) // it may time out; what counts is that it deletes no member
			}
		})
	}
	for n := range *transactions / 3 {
		r.compare(redis, n)
	}
}
