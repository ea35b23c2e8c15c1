package env

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"net/netip"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/anodekv/anode/internal/hosts"
)

// System is the real process.
type System struct{}

var (
	firstSerial = System{}.Random() >> 32
	serials     atomic.Uint64
)

// Now implements [Env].
func (System) Now() time.Time { return time.Now() }

// Since implements [Env]. It reads one clock, and Now reads two.
func (System) Since(t time.Time) time.Duration { return time.Since(t) }

// Wait implements [Env].
func (System) Wait(ctx context.Context, signal <-chan struct{}, limit time.Duration) bool {
	select {
	case <-signal: // this is much cheaper than a choice among several channels
		return true
	default:
	}
	var over <-chan time.Time
	if limit != Forever {
		timer := time.NewTimer(limit)
		defer timer.Stop()
		over = timer.C
	}
	select {
	case <-signal:
		return true
	case <-over:
	case <-ctx.Done():
	}
	return false
}

// WithTimeout implements [Env].
func (System) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// AfterFunc implements [Env].
func (System) AfterFunc(ctx context.Context, fn func()) (stop func() bool) {
	return context.AfterFunc(ctx, fn)
}

// After implements [Env].
func (System) After(d time.Duration, fn func()) Timer { return time.AfterFunc(d, fn) }

// Go implements [Env].
func (System) Go(fn func()) { go fn() }

// Yield implements [Env].
func (System) Yield() { runtime.Gosched() }

// Read implements [Env].
func (System) Read(b []byte) (int, error) { return rand.Read(b) }

// Random implements [Env].
func (System) Random() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // it never fails
	return binary.LittleEndian.Uint64(b[:])
}

// Serial implements [Env].
func (System) Serial() uint64 { return firstSerial + serials.Add(1) }

// LookUp implements [Env].
func (System) LookUp(ctx context.Context, network, host string) ([]netip.Addr, error) {
	return hosts.LookUp(ctx, network, host)
}
