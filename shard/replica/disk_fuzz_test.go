package replica_test

import (
	"encoding/binary"
	"errors"
	"path/filepath"
	"reflect"
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/replica"
)

// A promise file with valid checksums and arbitrary content is either refused, or has a promise
// that does not change when it is saved again.
func FuzzPromise(f *testing.F) {
	p := somePromise(7)
	f.Add(wire.AppendValue(nil, &p))
	f.Add([]byte{})
	f.Add([]byte{0xdf, 0xff, 0xff, 0xff, 0xff}) // a map of 2^32-1
	f.Fuzz(func(t *testing.T, body []byte) {
		file := &replica.PromiseFile{Path: filepath.Join(t.TempDir(), "promise")}
		defer file.Close()
		block := make([]byte, 4096)
		copy(block, "anodepr4")
		block[16] = 1
		binary.LittleEndian.PutUint32(block[24:], uint32(len(body)))
		copy(block[28:], body)
		binary.LittleEndian.PutUint64(block[8:], xxhash.Sum64(block[16:]))
		replace(t, file, append(block, block...))
		p, written, err := file.Load()
		if err != nil {
			if !errors.Is(err, replica.ErrBadPromise) || written {
				t.Fatalf("%v, written %v", err, written)
			}
			return
		}
		if err := file.Save(p); err != nil {
			t.Fatal(err)
		}
		if again, _, err := file.Load(); err != nil || !reflect.DeepEqual(again, p) {
			t.Fatalf("%+v, %v, was %+v", again, err, p)
		}
	})
}
