package replica

import (
	"crypto/rand"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
)

// The offload read. The engine decides what the kernel may answer. The replica connects the two,
// ends the answers when it stops serving, and tests the path from the kernel to other hosts.

// kernelReads is the state of the offload read.
type kernelReads struct {
	cache *readcache.Cache
	test  readTest
}

// ReadStats describes the offload read of one replica. The counts of packets show its hits and
// misses. See package admin for the tags.
type ReadStats struct {
	// Wanted and Offered are as in [OffloadStats].
	Wanted  bool `json:"wanted"`
	Offered bool `json:"offered"`
	// Answering: the replica leads, clients have asked for the offload, and its tests pass.
	Answering bool `json:"answering" metric:"offload_reading" help:"Whether the kernel answers reads for this leader."`
	// Why says why the kernel could not begin to answer, if it could not.
	Why string `json:"why,omitempty"`
	readcache.Counts
}

func newKernelReads(r *Replica) kernelReads {
	cfg := readcache.Config{
		Random:   r.cfg.Salts,
		Logins:   !r.cfg.Secrets.NoteMaster().Zero(),
		Standing: func() (wire.View, wire.Incarnation) { return r.engine.Standing() },
	}
	if cfg.Random == nil {
		cfg.Random = rand.Reader
	}
	return kernelReads{cache: readcache.New(cfg)}
}

// use ends all prepared answers. Later ones go to an offload, if it offers reads.
func (k *kernelReads) use(offload Offload, offered Offloads) {
	program, _ := offload.(readcache.Kernel)
	if !offered.Has(OffloadRead) {
		program = nil
	}
	k.cache.Use(program)
}

func (k *kernelReads) stats(wanted, offered Offloads) ReadStats {
	s := ReadStats{Wanted: wanted.Has(OffloadRead), Offered: offered.Has(OffloadRead), Answering: k.cache.Active() && !k.test.failed, Counts: k.cache.Counts()}
	if err := k.cache.Err(); err != nil {
		s.Why = err.Error()
	}
	return s
}

// unwrapRead turns a CachedRead that the kernel has not answered into the read that it carries.
func unwrapRead(f *wire.Frame) {
	if f.Kind == wire.KindCachedRead {
		f.Kind = wire.KindRead
		_, f.Body, _ = readcache.ParseHead(f.Body)
	}
}

// requestsOf returns for how many requests a client's frame counts. Of the reads that the kernel
// could answer only the samples count, and each stands for many.
func requestsOf(f *wire.Frame) uint64 {
	if f.Kind != wire.KindCachedRead {
		return 1
	}
	if head, _, _ := readcache.ParseHead(f.Body); readcache.Sampled(head.Nonce) {
		return readcache.SampleOf
	}
	return 0
}
