package journal

import (
	"fmt"
	"os"
	"slices"

	"github.com/anodekv/anode/internal/wire"
)

// End says how far the files of a journal's backup go, whether or not a replay gets there.
type End struct {
	// Position is that in the stream after the last valid batch, or 0.
	Position uint64
	// Op and Proposed describe the last entry that was found, or 0. It need not be chosen. Entries
	// are not found in a batch that begins amid a record.
	Op       wire.Op
	Proposed int64
	// Closed means that the last valid batch is empty, as after [Journal.Close].
	Closed bool
	// Torn names the newest segment if that does not end with a valid batch. This is no damage
	// while the segment is copied, or if it is a link.
	Torn error
}

// ReadEnd reads the backup of a journal backwards until it finds an entry. It needs no checkpoint,
// and skips all that is damaged or cannot be read.
func ReadEnd(dir string) End {
	numbers, _ := list(dir, segmentPrefix) // then nothing is found
	var end End
	for i, n := range slices.Backward(numbers) {
		torn := end.search(numbered(dir, segmentPrefix, n), n)
		if i == len(numbers)-1 {
			end.Torn = torn
		}
		if end.Op != 0 {
			break
		}
	}
	return end
}

// search reads a segment backwards. It returns an error unless that ends with a valid batch.
func (e *End) search(path string, number uint64) (torn error) {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	torn = fmt.Errorf("the end of %s is missing or damaged", path)
	// A scanner reads ahead as far as its buffer goes, which is of no use in this direction.
	headers := &scanner{file: f, buffer: make([]byte, 0, headerSize)}
	batches := &scanner{file: f}
	for offset := info.Size() / block * block; offset >= 0 && e.Op == 0; offset -= block {
		h, err := parseHeader(headers.bytes(offset, headerSize))
		if err != nil || h.Segment != number {
			continue
		}
		_, data, err := batches.batch(offset)
		if err != nil {
			continue
		}
		if offset+int64(headerSize+len(data)) >= info.Size() {
			torn = nil
		}
		if e.Position == 0 {
			e.Position, e.Closed = h.Position+uint64(len(data)), len(data) == 0
		}
		e.Op, e.Proposed = lastEntry(data)
	}
	return torn
}

// lastEntry returns the op and the time of the last entry that begins in some records. It returns
// zeros if there is none, or if the bytes are no records.
func lastEntry(b []byte) (op wire.Op, proposed int64) {
	for len(b) >= recordHead {
		kind := b[0]
		if kind < entryRecord || kind > datedRecord {
			return 0, 0
		}
		size := min(recordHead+int(le.Uint32(b[1:])), len(b))
		entry, chosen, err := parseEntry(b[recordHead:size])
		b = b[size:]
		if err != nil || kind != entryRecord && kind != stagedRecord {
			continue
		}
		at := proposedOf(entry.Body)
		if at > 0 && entry.Op.Generation() == chosen.Generation() {
			op, proposed = entry.Op, at
		}
	}
	return op, proposed
}

// proposedOf returns the time in the beginning of an entry's body, or 0.
func proposedOf(body []byte) (proposed int64) {
	wire.DecodeHead(body, func(d *wire.Decoder) {
		if d.Struct() > 0 {
			proposed = d.Int()
		}
	})
	return proposed
}
