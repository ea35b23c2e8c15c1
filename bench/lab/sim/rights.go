package sim

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/internal/access/rights"
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/twopc/coordinator"
)

// Each answer to a user is compared with the records that the shards can have had during the call:
// the last one that a shard had confirmed before the call, and all that the operator sent since.
// A success needs one that allows each key, and a denial one that forbids some key. A denied
// transaction is in the history as aborted, so its checkers find a part that was applied.
//
// A read that is not linearizable, or a watch, may reach a leader that was deposed before a change.
// So `anode user` waits for settleWait before it returns, and until then such a call can succeed.
// But it never returns a value that is younger than the confirmation at that value's shard, however
// early it has begun.

// settleWait is [rights.ConfirmedFor] by the slowest clock.
const settleWait = rights.ConfirmedFor * 1000 / (1000 - maxRate)

// Situations of rights. Those of denials are the kind of call and deniedCall.
const (
	deniedCall    = " denied"
	deniedRevoked = "denial of a revoked credential"
	deniedAcross  = "transaction over several shards with one denied key"
	deniedMerged  = "merged transaction with a denied part"
	allowedRacing = "call that ran during a change of its rights"
	allowedEarly  = "commit decided early during a change of its rights"
)

// The kinds of calls.
const callRead, callScan, callWatch, callCommit, callSetUser = "read", "scan", "watch", "commit", "change of users"

// need is a right that a call needs at a shard. The key of a range or a watch is the longest prefix
// of all its keys.
type need struct {
	group wire.GroupID
	key   string
	write bool
}

// in reports whether a record gives the right. It does not use the product's methods.
func (n need) in(r *rights.Record) bool {
	covers := func(prefix string) bool { return strings.HasPrefix(n.key, prefix) }
	return !r.Revoked && (slices.ContainsFunc(r.Write, covers) || !n.write && slices.ContainsFunc(r.Read, covers))
}

// call is what a client has asked for.
type call struct {
	kind  string
	needs []need
	// current says that a success must show the rights since the start of the call.
	current bool
}

func (c *client) reading(keys [][]byte) (needs []need) {
	for _, key := range keys {
		needs = append(needs, need{group: c.groupOf(key), key: string(key)})
	}
	return needs
}

// scanning returns the call of a scan. Later pages have a part of the range of the first.
func scanning(pages []coordinator.Page) call {
	k := call{kind: callScan, current: pages[0].Linearizable}
	for _, p := range pages {
		n := need{group: p.Group}
		if len(p.Start) > 0 && len(p.End) > 0 && string(p.End) <= string(p.Start[0]+1) {
			n.key = string(p.Start[:1])
		}
		k.needs = append(k.needs, n)
	}
	return k
}

// committing returns the call of a commit. One without writes validates, and returns nothing.
func (a *attempt) committing() call {
	c, k := a.c, call{kind: callCommit, current: len(a.write) > 0}
	for _, w := range a.write {
		k.needs = append(k.needs, need{c.groupOf(w.Key), string(w.Key), true})
	}
	for _, r := range a.reads {
		k.needs = append(k.needs, need{group: c.groupOf(r.Key), key: string(r.Key)})
	}
	for _, p := range a.scanned {
		k.needs = append(k.needs, need{group: p.Group, key: string(allMembers.Start)})
	}
	return k
}

// awaitChecked is await for a call whose result depends on rights and on the layout.
func (c *client) awaitChecked(k call, then func(coordinator.Completion)) uint64 {
	start := c.s.w.now
	return c.await(func(done coordinator.Completion) {
		if c.countMoved(&done); c.s.c.access != nil {
			c.check(k, start, &done)
		}
		then(done)
	})
}

func (c *client) check(k call, start wire.Time, done *coordinator.Completion) {
	if err := c.s.c.access.admin.explain(c.login.credential, k, start, done); err != nil {
		c.s.w.fail("client %d, credential %v: the %s from %.6f s %v", c.id, c.login.credential, k.kind, float64(start)/1e9, err)
	}
}

// explain returns an error if no rights of a credential explain the result of a call.
func (a *admin) explain(id wire.CredentialID, k call, start wire.Time, done *coordinator.Completion) error {
	count := a.s.c.situations
	denied := done.Result == coordinator.ResultRejected && done.Cause.Reason == txn.ReasonDenied
	allowed := done.Result == coordinator.ResultValues || done.Result == coordinator.ResultCommitted
	forbidden, groups := 0, map[wire.GroupID]bool{}
	for i, n := range k.needs {
		if denied && k.kind == callRead && a.s.plan().Moves { // a read of the past also asks former owners
			n.group = done.Cause.Group
		}
		versions, since := a.versions[id], start
		if allowed && !k.current {
			since = max(start.Add(-settleWait), a.youngest(done, i))
		}
		if first := a.tableAt(n.group, since).Get(id); id != 0 && first != nil {
			versions = versions[first.Version-1:]
		}
		if allowed && id != 0 && !slices.ContainsFunc(versions, func(r rights.Record) bool { return n.in(&r) }) {
			return fmt.Errorf("has succeeded, and no record since version %d gives %+v", versions[0].Version, n)
		}
		if groups[n.group] = true; slices.ContainsFunc(versions, func(r rights.Record) bool { return !n.in(&r) }) {
			forbidden++
		}
	}
	switch {
	case denied && forbidden == 0:
		return fmt.Errorf("is denied, and all records give %+v: %v", k.needs, done.Cause)
	case denied:
		if count[k.kind+deniedCall]++; strings.Contains(done.Cause.Detail, "revoked") {
			count[deniedRevoked]++
		} else if k.kind == callCommit && k.current && forbidden == 1 && len(groups) > 1 {
			count[deniedAcross]++
		}
	case allowed && k.current && forbidden > 0:
		if count[allowedRacing]++; k.kind == callCommit && done.Time == 0 {
			count[allowedEarly]++
		}
	}
	return nil
}

// youngest returns when the youngest value for one need of a call was made up, or 0. The values of
// other needs say nothing about it, because shards answer at different times.
func (a *admin) youngest(done *coordinator.Completion, i int) (at wire.Time) {
	see := func(value []byte) {
		token := value[max(0, bytes.LastIndexByte(value, 'c')):] // see [client.unique]
		at = max(at, a.born[strings.TrimSuffix(string(token), ".")])
	}
	if len(done.Values) > 0 {
		see(done.Values[i].Value)
	}
	if len(done.Pages) > 0 {
		for _, p := range done.Pages[i].Pairs {
			see(p.Value)
		}
	}
	if done.Watch != nil {
		for _, reply := range done.Watch.Replies {
			for _, change := range reply.Changes {
				see(change.Value)
			}
		}
	}
	return at
}

// judge checks that no shard has a marked key, and that all have the operator's records.
func (a *admin) judge() error {
	for _, r := range running(a.s.c.groups...) {
		state := r.engine.Participant()
		for key := range state.Store().Ascend([]byte(marked), nil, mvcc.Newest) {
			return fmt.Errorf("%v has the key %q, which no user may write", r, key)
		}
		if state.Users().Digest() != a.wanted.Digest() {
			return fmt.Errorf("%v has %d user records, which differ from the operator's %d", r, state.Users().Len(), a.wanted.Len())
		}
	}
	for g, all := range a.confirmed {
		if len(all) > 0 && a.s.ledger != nil && all[0].generation < a.s.c.epochs[g].Generation() {
			a.s.c.situations[userOutlived]++
		}
	}
	return nil
}
