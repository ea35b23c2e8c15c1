package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

// loadCheckpoint loads the newest valid checkpoint.
func (j *Journal) loadCheckpoint(d *disk, r *replay) error {
	numbers, err := list(j.cfg.Dir, checkpointPrefix)
	if err != nil {
		return err
	}
	r.newest = d.expected.Checkpoint
	if n := len(numbers); n > 0 {
		r.newest = max(r.newest, numbers[n-1])
	}
	for i := len(numbers) - 1; i >= 0; i-- {
		err := j.readCheckpoint(numbers[i], d, r)
		if err := r.interruption(); err != nil {
			return err
		}
		if errors.Is(err, ErrNewer) || errors.Is(err, os.ErrPermission) {
			return fmt.Errorf("%s: %w", numbered(j.cfg.Dir, checkpointPrefix, numbers[i]), err)
		}
		if err == nil {
			j.kept = numbers[max(0, i-1) : i+1]
			j.covered.Store(numbers[i])
			d.useless = append(d.useless, numbers[:max(0, i-1)]...)
			return nil
		}
		d.useless = append(d.useless, numbers[i])
	}
	return nil
}

// readCheckpoint verifies and loads a checkpoint.
func (j *Journal) readCheckpoint(number uint64, d *disk, r *replay) error {
	f, err := os.Open(numbered(j.cfg.Dir, checkpointPrefix, number))
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	var footer checkpointFooter
	if err := binary.Read(io.NewSectionReader(f, info.Size()-int64(footerSize), int64(footerSize)), binary.LittleEndian, &footer); err != nil {
		return err
	}
	if footer.Length > uint64(info.Size()) {
		return errDamaged
	}
	if !j.cfg.Streamed && !newCheckedReader(f, footer, r.interruption).intact() {
		return errDamaged
	}
	content := newCheckedReader(f, footer, r.interruption)
	defer content.intact()
	var h checkpointHeader
	if err := binary.Read(content, binary.LittleEndian, &h); err != nil || h.Magic != checkpointMagic {
		return errDamaged
	}
	switch {
	case h.Version > version && content.intact():
		return ErrNewer
	case h.Version > version || !j.cfg.Owner.owns(h.Owner) || h.Position != number || d.journal != 0 && h.Journal != d.journal:
		return errDamaged
	}
	err = r.state.Load(h.Op, content)
	switch {
	case r.state.Newer():
		return ErrNewer
	case err != nil:
		return err
	}
	d.journal = h.Journal
	r.begin(h.Op, h.Position)
	j.loaded = CheckpointStats{h.Op, info.ModTime(), info.Size()}
	return nil
}

// CheckpointBytes returns the size of the newest checkpoint in a directory, or 0.
func CheckpointBytes(dir string) int64 {
	numbers, err := list(dir, checkpointPrefix)
	if err != nil || len(numbers) == 0 {
		return 0
	}
	info, err := os.Stat(numbered(dir, checkpointPrefix, numbers[len(numbers)-1]))
	if err != nil {
		return 0
	}
	return info.Size()
}

// SegmentBytes returns about how large the segments in a directory are together.
func SegmentBytes(dir string) int64 {
	numbers, _ := list(dir, segmentPrefix) // a new replica has no directory
	sum := int64(0)
	for _, n := range numbers {
		if info, err := os.Stat(numbered(dir, segmentPrefix, n)); err == nil {
			sum += info.Size()
		}
	}
	return sum
}
