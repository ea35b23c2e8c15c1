package workload

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strconv"
)

// Generator generates the operations of one client. It is not safe for concurrent use.
//
// Its parts lie together in memory, so that thousands of clients cause few cache misses.
type Generator struct {
	w      *Workload
	rng    rand.Rand
	source rand.PCG      // of rng; values are filled faster without the interface
	stream cipher.Stream // fills large values; nil before the first one
	choose chooser
	value  []byte
	short  [128]byte // holds a short value
	drawn  [maxTimeline]uint64
	names  [maxWrites]string
}

// Generator returns the generator of a client. Generators with the same number generate the same
// operations, except for the effects of inserts.
func (w *Workload) Generator(client int) *Generator {
	d := &Generator{w: w, choose: w.choose, source: *rand.NewPCG(w.cfg.Seed, uint64(client))}
	if w.cfg.Distribution == Latest { // its chooser has a state
		d.choose = w.newChooser()
	}
	d.rng = *rand.New(&d.source)
	d.value = slices.Grow(d.short[:0], w.cfg.ValueBytes)[:w.cfg.ValueBytes]
	return d
}

// Next returns the next operation. Its slices are valid until the following call.
func (d *Generator) Next() Op {
	roll := d.rng.IntN(100)
	for _, s := range d.w.shape.mix {
		if roll -= s.percent; roll < 0 {
			return d.newOp(s.kind)
		}
	}
	panic("workload: the percentages of a mix do not add up to 100")
}

// Load returns the operation that inserts one of the initial keys.
func (d *Generator) Load(n uint64) Op {
	d.names[0] = d.w.Key(n)
	op := Op{Kind: Update, Writes: d.names[:1], Value: d.fill()}
	if d.w.adds() {
		op.Value = []byte("0")
	}
	return op
}

// Done must be called after every operation, successful or not. Inserted keys are read only after
// it.
func (d *Generator) Done(op *Op) {
	if op.Kind == Insert {
		d.w.space.settle(op.inserted)
	}
}

func (d *Generator) newOp(kind Kind) Op {
	op := Op{Kind: kind}
	switch kind {
	case Read:
		op.Reads = d.draw(1)
	case Update:
		if n := d.w.shape.keys; n > 1 {
			op.Writes = d.invent(n)
		} else {
			op.Writes = d.draw(1)
		}
	case Insert:
		n, ok := d.w.space.claim()
		if !ok { // too many inserts are in progress
			return d.newOp(Update)
		}
		op = d.Load(n)
		op.Kind, op.inserted = Insert, n
		return op
	case Scan:
		op.Reads, op.ScanKeys = d.draw(1), 1+d.rng.IntN(maxScanKeys)
	case ReadModifyWrite, Fee:
		op.Reads = d.draw(d.w.shape.keys)
		op.Writes = op.Reads
	case Transfer:
		d.drawn[0], d.names[0] = 0, d.w.Key(0)
		op.Reads = d.drawAfter(1, d.w.shape.keys)
		op.Writes = op.Reads
	case UpdateField:
		op.Reads = d.draw(1)
		op.Writes = op.Reads
		op.Value = d.fill()
		size := max(1, len(op.Value)/ycsbFields)
		op.offset = size * d.rng.IntN(min(ycsbFields, len(op.Value)))
		op.Value = op.Value[:size]
		return op
	case Add:
		op.Writes = d.draw(d.w.shape.keys)
		return op
	case AddUser:
		op.Writes = d.draw(3)
		op.Reads = op.Writes[:1]
	case Follow:
		op.Reads = d.draw(2)
		op.Writes = op.Reads
	case PostTweet:
		op.Writes = d.draw(5)
		op.Reads = op.Writes[:3]
	case Timeline:
		op.Reads = d.draw(1 + d.rng.IntN(maxTimeline))
	}
	if len(op.Writes) > 0 {
		op.Value = d.fill()
	}
	return op
}

// draw returns n different keys.
func (d *Generator) draw(n int) []string { return d.drawAfter(0, n) }

// drawAfter does the same if the first ones are given.
func (d *Generator) drawAfter(given, n int) []string {
	drawn := d.drawn[:given]
	for len(drawn) < n {
		if k := d.choose(&d.rng); !slices.Contains(drawn, k) {
			d.names[len(drawn)] = d.w.Key(k)
			drawn = append(drawn, k)
		}
	}
	return d.names[:n]
}

// largeValue is the size above which values come from AES in counter mode. It is several times as
// fast as the source, whose time would count as that of the store.
const largeValue = 4 << 10

// fill returns a random value, which cannot be compressed.
func (d *Generator) fill() []byte {
	if len(d.value) > largeValue {
		return d.fillLarge()
	}
	whole := len(d.value) &^ 7
	for i := 0; i < whole; i += 8 {
		binary.LittleEndian.PutUint64(d.value[i:], d.source.Uint64())
	}
	for i := whole; i < len(d.value); i++ {
		d.value[i] = byte(d.rng.Uint32())
	}
	return d.value
}

func (d *Generator) fillLarge() []byte {
	if d.stream == nil {
		var key, counter [aes.BlockSize]byte
		binary.LittleEndian.PutUint64(key[:], d.source.Uint64())
		block, err := aes.NewCipher(key[:])
		if err != nil {
			panic(err) // the key has a valid size
		}
		d.stream = cipher.NewCTR(block, counter[:])
	}
	d.stream.XORKeyStream(d.value, d.value)
	return d.value
}

// invent returns n keys outside of the key space. They are random, so no two operations share one.
func (d *Generator) invent(n int) []string {
	for i := range n {
		d.names[i] = "usernew" + strconv.FormatUint(d.source.Uint64(), 10)
	}
	return d.names[:n]
}
