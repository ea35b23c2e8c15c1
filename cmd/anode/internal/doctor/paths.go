package doctor

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anodekv/anode/internal/transport"
)

// probeTimeout limits how long to wait for the answers of a member.
const probeTimeout = 2 * time.Second

func probePath(from netip.Addr, to netip.AddrPort) (transport.Path, error) {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
	defer cancel()
	return transport.ProbePath(ctx, from, to)
}

// paths probes which datagrams reach the base port of each other node.
func (m *Machine) paths(t Target) []Finding {
	if len(t.Ports) == 0 || len(t.Bases) == 0 {
		return nil
	}
	paths, errs := make([]transport.Path, len(t.Bases)), make([]error, len(t.Bases))
	var wg sync.WaitGroup
	for i, to := range t.Bases {
		wg.Go(func() { paths[i], errs[i] = m.ProbePath(t.Ports[0].Addr(), to) })
	}
	wg.Wait()
	var sizes []int
	var narrow, silent []string
	for i, p := range paths {
		switch {
		case errs[i] != nil:
			return []Finding{ok("paths", "not probed: %v", errs[i])} // the check of the ports fails
		case !p.Settled:
			silent = append(silent, t.Bases[i].String())
			continue
		case p.Narrow:
			narrow = append(narrow, fmt.Sprintf("%v (%d bytes)", t.Bases[i], p.Bytes))
		}
		sizes = append(sizes, p.Bytes)
	}
	f := ok("paths", "%d of %d members answer", len(sizes), len(paths))
	if len(sizes) > 0 {
		f.Found += fmt.Sprintf("; datagrams of %d bytes reach them", slices.Min(sizes))
	}
	if len(silent) > 0 {
		f.Found += "; run the doctor again when nodes of this version run at " + strings.Join(silent, ", ")
	}
	if len(narrow) > 0 {
		f = f.warn("this host sends larger packets than the network carries to "+strings.Join(narrow, ", ")+
			"; the node adapts, but other programs may hang", "give the hosts and all switches and routers between them the same MTU")
	}
	return []Finding{f}
}
