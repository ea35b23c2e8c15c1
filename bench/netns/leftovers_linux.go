package netns

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
)

// KernelObject is a BPF program, map or link that a process holds. IDs are never reused.
type KernelObject struct {
	Sort   string // prog, map or link
	Number uint32
}

// freeTime is how long the kernel may take to free unused objects.
const freeTime = 10 * time.Second

// KernelObjects returns the objects that a node's process holds.
func (l *Lab) KernelObjects(i int) ([]KernelObject, error) {
	p := l.Nodes()[i].Process
	if !p.runs() {
		return nil, nil
	}
	return HeldBy(p.PID)
}

// HeldBy returns the objects that a process holds.
func HeldBy(pid int) ([]KernelObject, error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/fdinfo/*", pid))
	if err != nil {
		return nil, err
	}
	found := map[KernelObject]bool{}
	for _, name := range files {
		info, _ := os.ReadFile(name) // it may be closed in the meantime
		for line := range strings.Lines(string(info)) {
			field, value, _ := strings.Cut(line, ":")
			n, err := strconv.ParseUint(strings.TrimSpace(value), 10, 32)
			if sort, ok := strings.CutSuffix(field, "_id"); ok && err == nil && slices.Contains([]string{"prog", "map", "link"}, sort) {
				found[KernelObject{sort, uint32(n)}] = true
			}
		}
	}
	return slices.Collect(maps.Keys(found)), nil
}

// Leftovers returns those objects that still exist after the kernel had time to free them.
func Leftovers(objects []KernelObject) (left []KernelObject, err error) {
	for until := time.Now().Add(freeTime); ; time.Sleep(20 * time.Millisecond) {
		left, err = present(objects)
		if len(left) == 0 || err != nil || time.Now().After(until) {
			return left, err
		}
		objects = left
	}
}

func present(objects []KernelObject) (left []KernelObject, err error) {
	for _, o := range objects {
		switch there, e := o.present(); {
		case e != nil:
			err = errors.Join(err, fmt.Errorf("%s %d: %w", o.Sort, o.Number, e))
		case there:
			left = append(left, o)
		}
	}
	return left, err
}

func (o KernelObject) present() (bool, error) {
	var held interface{ Close() error }
	var err error
	switch o.Sort {
	case "prog":
		held, err = ebpf.NewProgramFromID(ebpf.ProgramID(o.Number))
	case "map":
		held, err = ebpf.NewMapFromID(ebpf.MapID(o.Number))
	default:
		held, err = link.NewFromID(link.ID(o.Number))
	}
	if errors.Is(err, os.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, held.Close()
}
