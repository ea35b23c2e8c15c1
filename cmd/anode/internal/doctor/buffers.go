package doctor

import (
	"fmt"
	"strconv"
	"strings"
)

// socketBuffer is the size for which nodes and clients ask, for each direction of a UDP socket.
const socketBuffer = 4 << 20

// socketBuffers checks the limits for the buffers of sockets. Only a process with CAP_NET_ADMIN may
// exceed them, and clients seldom have it.
func (m *Machine) socketBuffers() Finding {
	const check = "socket buffers"
	var found, raise []string
	for _, name := range []string{"rmem_max", "wmem_max"} {
		limit, err := strconv.ParseInt(m.read("proc/sys/net/core/"+name), 10, 64)
		if err != nil {
			// Older kernels show the limits only in the first network namespace.
			return ok(check, "unknown here; the host's net.core.rmem_max and wmem_max should be %d or more", socketBuffer)
		}
		found = append(found, fmt.Sprintf("%s %d", name, limit))
		if limit < socketBuffer {
			raise = append(raise, fmt.Sprintf("net.core.%s=%d", name, socketBuffer))
		}
	}
	f := ok(check, "%s", strings.Join(found, ", "))
	if len(raise) == 0 {
		return f
	}
	return f.warn("clients, and nodes without CAP_NET_ADMIN, get small buffers and lose packets in bursts",
		"sysctl -w "+strings.Join(raise, " ")+"; to keep it, write the same to a file in /etc/sysctl.d")
}
