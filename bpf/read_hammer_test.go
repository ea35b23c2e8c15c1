//go:build linux

package bpf

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/anodekv/anode/internal/wire/readcache"
)

// versioned returns the sealed answer for a version of a key. Each word names both.
func versioned(tag readcache.Tag, version uint64) []byte {
	return bytes.Repeat(binary.LittleEndian.AppendUint64(nil, version<<8|uint64(tag)), 1+int(version*37%100))
}

// Both programs read on several cores, while a writer replaces values and generations in a ring
// that holds a few entries. Each answer must be whole, for its key, and not older than the last
// write that had removed the key before the read began.
func TestReadsBesideAWriter(t *testing.T) {
	severalCPUs(t)
	const keys, wantedHits = 3, 5000
	l := newReading(t, loadKernelFor(t, Options{LogSlots: 1, TableBytes: minTableBytes}), ipv4)
	var versions [keys]atomic.Uint64
	var hits atomic.Int64
	done := func() bool { return hits.Load() >= wantedHits || t.Failed() }
	var readers sync.WaitGroup
	for _, h := range hooks {
		readers.Go(func() {
			for nonce := uint64(1); !done(); nonce++ {
				r := newRead(ipv4, readcache.Tag(nonce%keys))
				r.Nonce = nonce
				least := versions[r.Tag].Load()
				sealed := l.read(t, h, &r)
				if sealed == nil {
					continue
				}
				hits.Add(1)
				if version := binary.LittleEndian.Uint64(sealed) >> 8; version < least || !bytes.Equal(sealed, versioned(r.Tag, version)) {
					t.Errorf("key %d had version %d, and a later read returns %x", r.Tag, least, sealed)
				}
			}
		})
	}
	rng := rand.New(rand.NewPCG(1, 1))
	for !done() {
		tag := readcache.Tag(rng.IntN(keys))
		if rng.IntN(64) == 0 {
			l.begin(t)
		} else {
			l.table.Remove(tag)
		}
		l.add(tag, versioned(tag, versions[tag].Add(1)))
	}
	readers.Wait()
}
