package transport

import (
	"math"
	"sync"
	"sync/atomic"
	"syscall"
)

const (
	// processFiles are kept free for the process. portFiles are kept free for each port: for the
	// journal, the kernel maps and the node streams of its replica.
	processFiles, portFiles = 256, 64
	// usualFiles is assumed if the system does not tell its limit.
	usualFiles = 1024
	// connBytes is about the memory of an idle connection: two goroutines, a buffer and a socket.
	connBytes = 32 << 10
	// These bound the places of each port for unauthenticated connections. After an election,
	// all clients connect at once.
	minHandshakes, maxHandshakes = 128, 8192
)

// connBudget divides the files and the memory for accepted connections among the ports of a
// process. Clients take three quarters, at whichever ports lead. An eighth is divided equally, so
// that a new leader has places, too. So is the last eighth, for handshakes.
type connBudget struct {
	files          int64
	memory         atomic.Int64 // 0 is no limit
	ports, clients atomic.Int64
}

// processBudget returns the budget of this process. Go has raised the soft limit to the hard one.
var processBudget = sync.OnceValue(func() *connBudget {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		files.Cur = usualFiles
	}
	return &connBudget{files: int64(min(files.Cur, math.MaxInt32))}
})

// SetClientMemory limits the streams and tunnels that this process accepts from clients to as many
// as fit into some memory. With 0, only the limit on open files counts.
func SetClientMemory(bytes int64) { processBudget().memory.Store(bytes) }

// full reports whether a port with some open connections of a class has no place for another.
func (b *connBudget) full(class connClass, open int) bool {
	ports := max(b.ports.Load(), 1)
	all := max(b.files-processFiles-ports*portFiles, b.files/8)
	if memory := b.memory.Load(); memory > 0 {
		all = min(all, memory/connBytes)
	}
	own := int(all / 8 / ports)
	if class == unauthenticated {
		return open >= max(own, minHandshakes)
	}
	return class == fromClient && open >= max(own, 1) && b.clients.Load() >= all/4*3
}
