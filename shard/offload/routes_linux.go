package offload

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/anodekv/anode/internal/hostnet"
)

// errTunnel reports that the members are reached through an interface without Ethernet headers.
var errTunnel = errors.New("its packets have no Ethernet header, which the programs need")

// errRemoved reports that an interface was removed while it was looked at.
var errRemoved = errors.New("the interface to the members was removed")

// survey is how this host reaches the other members. The route chooses the interface, wherever the
// node's address is.
type survey struct {
	routes   map[netip.Addr]hostnet.Route
	unrouted error // why a member has none
	// links are the interfaces at which the members' packets may arrive. Most members are reached
	// through the first. If there is none, err says why.
	links []*hostnet.Link
	err   error
	// unsure is set if the kernel could not be asked, for instance for lack of file descriptors.
	unsure bool
}

// newSurvey looks up the routes. attached are the interfaces that have the programs now, the one
// with the broadcast first. They stay while there is no route at all, because a host that is cut
// off has no better one.
func newSurvey(at home, paths []path, attached ...*hostnet.Link) *survey {
	s := &survey{routes: map[netip.Addr]hostnet.Route{}}
	for _, p := range paths {
		if _, known := s.routes[p.peer]; known || !p.peer.IsValid() {
			continue
		}
		if r, err := hostnet.RouteTo(p.self, p.peer); err == nil {
			s.routes[p.peer] = r
		} else {
			s.unrouted = err
		}
	}
	var kept []int
	for _, l := range attached {
		if l != nil {
			kept = append(kept, l.Index)
		}
	}
	routed := s.ranked(kept)
	if len(routed) == 0 {
		routed = kept
	}
	for _, index := range routed {
		s.add(index)
	}
	s.addHome(at)
	if len(s.links) == 0 {
		s.err = cmp.Or(s.err, s.unrouted, errRemoved)
	}
	return s
}

// ranked returns the interfaces of the routes, the one with the most members first. Among equals
// the first of kept comes first. The loopback counts only if all members are on this host.
func (s *survey) ranked(kept []int) []int {
	remote, local := map[int]int{}, map[int]int{}
	for _, r := range s.routes {
		if r.Local {
			local[r.Link]++
		} else {
			remote[r.Link] += 2
		}
	}
	if len(remote) == 0 && s.unrouted == nil {
		remote = local
	}
	if len(kept) > 0 && remote[kept[0]] > 0 {
		remote[kept[0]]++
	}
	return slices.SortedFunc(maps.Keys(remote), func(a, b int) int { return cmp.Or(remote[b]-remote[a], a-b) })
}

func (s *survey) add(index int) {
	l, err := hostnet.LinkAt(index)
	switch {
	case err != nil:
		s.unsure = s.unsure || !hostnet.Removed(index)
	case s.find(index) != nil:
	case !l.Ethernet:
		s.err = fmt.Errorf("the members are reached through %s: %w", l.Name, errTunnel)
	default:
		s.links = append(s.links, l)
	}
}

// addHome adds the interface that has the node's address. If a host has two cards in one network,
// packets may arrive at that one and leave by the other. A node without peers has no routes.
func (s *survey) addHome(at home) {
	alone := len(s.routes) == 0 && s.unrouted == nil
	if !alone && (len(s.links) == 0 || at.loopback) {
		return
	}
	switch l, err := hostnet.LinkNamed(at.name); {
	case err != nil:
		s.unrouted = cmp.Or(s.unrouted, err)
	case alone || !l.Loopback() && !l.NoARP:
		s.add(l.Index)
	}
}

// find returns one of links, or nil.
func (s *survey) find(index int) *hostnet.Link {
	if i := slices.IndexFunc(s.links, func(l *hostnet.Link) bool { return l.Index == index }); i >= 0 {
		return s.links[i]
	}
	return nil
}

// elsewhere returns the members that are not reached through an interface, and why the first of
// them gets no copies.
func (s *survey) elsewhere(out *hostnet.Link) (members map[netip.Addr]bool, why string) {
	members = map[netip.Addr]bool{}
	for _, peer := range slices.SortedFunc(maps.Keys(s.routes), netip.Addr.Compare) {
		if s.routes[peer].Link != out.Index {
			members[peer] = true
			why = cmp.Or(why, fmt.Sprintf("for shards of %v, which is not reached through %s", peer, out.Name))
		}
	}
	return members, why
}
