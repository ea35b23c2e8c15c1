package sim

import (
	"slices"
	"strconv"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/internal/txn/slots"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// A set of keys with a maximum size. A client that adds a member has scanned the set and found
// room. Two such clients write different keys and read none in common, so only the validation of
// ranges detects the conflict.
const (
	candidates = 8
	maxMembers = 3
)

func member(i int) string { return "m" + strconv.Itoa(i) }

// allMembers is the range of all possible members.
var allMembers = txn.ScanRequest{Start: []byte("m"), End: []byte("n")}

// scanOneRound is a situation, see [Situations].
const scanOneRound = "scan of several shards in one round"

// changeSet adds a member if there is room, removes one, or only scans, like the SDK's Scan.
func (c *client) changeSet() { c.useSet(c.s.w.rand.Intn(4) == 0) }

func (c *client) useSet(looks bool) {
	a := c.begin()
	a.scan(looks, func() {
		var in, out []string
		for i := range candidates {
			if a.value[member(i)].Present {
				in = append(in, member(i))
			} else {
				out = append(out, member(i))
			}
		}
		r := c.s.w.rand
		switch {
		case len(in) > maxMembers:
			a.forbidden = "a transaction that scanned too many members"
		case looks:
		case len(in) == maxMembers || len(in) > 0 && r.Intn(3) == 0:
			a.delete(in[r.Intn(len(in))])
		default:
			a.put(out[r.Intn(len(out))], c.unique())
		}
		if !a.consistent || !looks {
			a.commit()
			return
		}
		if c.s.plan().Groups > 1 {
			c.s.c.situations[scanOneRound]++
		}
		a.end(check.Committed)
	})
}

// scan scans the set and then calls then, unless the scan fails. The history has a read of every
// possible member.
func (a *attempt) scan(linearizable bool, then func()) {
	found, request := map[string]string{}, a.c.membersAt(a.c.update.moment())
	request.Linearizable = linearizable
	a.c.scanAll(request, found, a.note, func(done coordinator.Completion) {
		if a.c.update.note(&done); done.Result != coordinator.ResultValues {
			a.end(check.Aborted)
			return
		}
		for i := range candidates {
			data, present := found[member(i)]
			value := check.Value{Present: present, Data: data}
			a.value[member(i)] = value
			a.txn.Ops = append(a.txn.Ops, check.Read(member(i), value))
		}
		a.consistent = done.Consistent // of the last round; only a first one can be
		then()
	})
}

// membersAt returns a scan request with small pages, in either direction.
func (c *client) membersAt(at txn.Timestamp) txn.ScanRequest {
	request := allMembers
	request.Time = at
	request.Limit, request.Reverse = uint32(1+c.s.w.rand.Intn(4)), c.s.w.rand.Intn(2) == 0
	return request
}

// pagesOf returns the first page of a scan for each of some groups.
func pagesOf(request txn.ScanRequest, groups []wire.GroupID) (pages []coordinator.Page) {
	for _, g := range groups {
		pages = append(pages, coordinator.Page{Group: g, ScanRequest: request})
	}
	return pages
}

// scanAll scans all groups that may have keys at the time of a request.
func (c *client) scanAll(request txn.ScanRequest, found map[string]string, note func(wire.GroupID, txn.Range), then func(coordinator.Completion)) {
	if groups, ok := c.owners(request.Time, then); ok {
		c.scanPages(pagesOf(request, groups), found, note, then)
	}
}

// scanPages requests pages until all are read or a request fails.
func (c *client) scanPages(pages []coordinator.Page, found map[string]string, note func(wire.GroupID, txn.Range), then func(coordinator.Completion)) {
	layout := c.coord.Layout()
	token := c.awaitChecked(scanning(pages), func(done coordinator.Completion) {
		var more []coordinator.Page
		for i := range done.Pages {
			page := &done.Pages[i]
			note(pages[i].Group, page.Covered(&pages[i].ScanRequest))
			for _, p := range page.Pairs {
				if _, twice := found[string(p.Key)]; twice {
					c.s.w.fail("client %d: a scan returned %q twice", c.id, p.Key)
				}
				found[string(p.Key)] = string(p.Value)
			}
			if page.More {
				more = append(more, coordinator.Page{Group: pages[i].Group, ScanRequest: page.Rest(pages[i].ScanRequest)})
			}
		}
		switch {
		case len(more) == 0:
			then(done)
		case pages[0].Time == 0 && !c.coord.Layout().Kept(layout, slots.All()):
			then(coordinator.Completion{Result: coordinator.ResultMoved})
		default:
			c.scanPages(more, found, note, then)
		}
	})
	c.coord.Scan(c.now(), token, pages)
	c.plan()
}

// note records the scanned range of a group.
func (a *attempt) note(g wire.GroupID, r txn.Range) {
	i := slices.IndexFunc(a.scanned, func(p coordinator.Part) bool { return p.Group == g })
	if i < 0 {
		i = len(a.scanned)
		a.scanned = append(a.scanned, coordinator.Part{Group: g})
	}
	a.scanned[i].Work.Ranges = append(a.scanned[i].Work.Ranges, r)
}

// scanned reports whether a transaction has read all members, as only a scan does. Every group
// takes part in it then, also one that holds no member.
func scanned(t check.Txn) bool {
	for i := range candidates {
		if !slices.ContainsFunc(t.Ops, func(op check.Op) bool { return op.Kind == check.KindRead && op.Key == member(i) }) {
			return false
		}
	}
	return true
}
