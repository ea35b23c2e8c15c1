package journal

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
)

func TestBatchesHaveTheRightChecksums(t *testing.T) {
	if wrong := sumBatches(); wrong != "" {
		t.Error(wrong)
	}
}

// sumBatches goes round a ring many times, with long records, whose blocks are summed when they are
// copied, and with short ones in the same blocks later.
func sumBatches() string {
	source := rand.NewChaCha8([32]byte{})
	random, r := rand.New(source), over(aligned(65*block))
	s, scan := newSegments("", nil, 16*block, segmentID{}), newScanner()
	var end uint64
	for range 100 {
		var stream []byte
		for len(stream) < 40*block {
			record := make([]byte, random.IntN([]int{3 * block, 12 * block}[random.IntN(2)]))
			_, _ = source.Read(record)
			r.write(end, record)
			stream, end = append(stream, record...), end+uint64(len(record))
		}
		for s.position < end {
			n, middle := s.take(r, end)
			parts, _ := s.seal(n, middle, true)
			scan.reset(bytes.NewReader(bytes.Join(parts, nil)))
			if _, got, err := scan.batch(0); err != nil || !bytes.Equal(got, stream[:n]) {
				return fmt.Sprintf("the batch at %d is wrong: %v", s.position, err)
			}
			s.position, stream = s.position+uint64(n), stream[n:]
		}
	}
	return ""
}
