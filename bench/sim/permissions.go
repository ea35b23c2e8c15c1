package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/bench/check"
	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn/mvcc"
	"github.com/anodekv/anode/txn/slots"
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

// settleWait is [perm.ConfirmedFor] by the slowest clock.
const settleWait = perm.ConfirmedFor * 1000 / (1000 - maxRate)

// Situations of permissions. Those of denials are the kind of call and deniedCall.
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
	// shards are those that may have answered. None means any.
	shards []wire.ShardID
	key    string
	write  bool
	// value is what the call has returned there.
	value check.Value
}

// in reports whether a record gives the right. It does not use the product's methods.
func (n need) in(r perm.Record) bool {
	covers := func(prefix string) bool { return strings.HasPrefix(n.key, prefix) }
	return !r.Revoked && (slices.ContainsFunc(r.Write, covers) || !n.write && slices.ContainsFunc(r.Read, covers))
}

func (n need) notIn(r perm.Record) bool { return !n.in(r) }

// call is what a client has asked for.
type call struct {
	kind  string
	needs []need
	// current says that a success must show the permissions since the start of the call.
	current bool
}

// callOf returns the call of a read, a scan or a watch.
func (r *record) callOf(u programs.Use) call {
	k := call{kind: string(u.Kind)}
	if u.Kind == programs.UseGet {
		k = call{kind: callRead, current: true}
	}
	if k.kind != callRead {
		owners := r.owners(slots.All())
		k.needs = []need{{shards: owners, key: u.Prefix}}
		if k.kind == callScan && len(r.layouts) == 1 { // each of them has answered
			for _, g := range owners {
				k.needs = append(k.needs, need{shards: []wire.ShardID{g}, key: u.Prefix})
			}
		}
	}
	for i, key := range u.Keys {
		n := need{shards: r.ownersOf(key), key: key}
		if k.kind != callRead {
			n.key = u.Prefix
		}
		if u.Answered {
			n.value = u.Values[i]
		}
		if !slices.Contains(r.written, key) { // the SDK answers for those
			k.needs = append(k.needs, n)
		}
	}
	return k
}

// checkAllowed compares an answer with the permissions of its user.
func (r *record) checkAllowed(u programs.Use) {
	if id := r.process.credential; id != 0 {
		k := r.callOf(u)
		r.blame(k, r.s.c.access.admin.explainSuccess(id, k, wire.Time(r.txn.Start)))
	}
}

// checkPermissions compares the end of a transaction with the permissions of its user.
func (r *record) checkPermissions(result programs.Result) {
	id := r.process.credential
	if id == 0 {
		return
	}
	k := call{current: len(r.written) > 0}
	for _, u := range r.uses {
		read := r.callOf(u)
		k.kind = read.kind
		k.needs = append(k.needs, read.needs...)
	}
	for _, key := range r.written {
		k.needs = append(k.needs, need{shards: r.ownersOf(key), key: key, write: true})
	}
	if r.sealed || k.kind == "" {
		k.kind = callCommit
	}
	a, count := &r.s.c.access.admin, r.s.c.situations
	switch e, _ := errors.AsType[*client.Error](result.Err); {
	case errors.Is(result.Err, client.ErrDenied):
		r.blame(k, a.explainDenial(id, k, wire.Time(r.txn.Start), e))
	case result.Outcome == check.Committed && r.sealed && k.current:
		racing := count[allowedRacing]
		r.blame(k, a.explainSuccess(id, k, r.sealedAt))
		if count[allowedRacing] > racing && r.process.coord.Stats().FastCommits > r.early {
			count[allowedEarly]++
		}
	}
}

func (r *record) blame(k call, err error) {
	if err != nil {
		r.s.w.fail("client %d, credential %v: the %s from %.6f s %v", r.txn.Client, r.process.credential, k.kind, float64(r.txn.Start)/1e9, err)
	}
}

// possible returns the records of a credential that some shards can have had since a time.
func (a *admin) possible(id wire.CredentialID, shards []wire.ShardID, since wire.Time) []perm.Record {
	all := a.versions[id]
	if len(shards) == 0 {
		return all
	}
	oldest := len(all)
	for _, g := range shards {
		first := a.tableAt(g, since).Get(id)
		if first == nil {
			return all
		}
		oldest = min(oldest, int(first.Version))
	}
	return all[oldest-1:]
}

// explainSuccess returns an error if no permissions of a credential explain that a call has
// succeeded. A value says something only about its own need, because shards answer at different
// times.
func (a *admin) explainSuccess(id wire.CredentialID, k call, start wire.Time) error {
	racing := false
	for _, n := range k.needs {
		since := start
		if !k.current {
			since = max(start.Add(-settleWait), a.born[tokenOf(n.value)])
		}
		versions := a.possible(id, n.shards, since)
		if !slices.ContainsFunc(versions, n.in) {
			return fmt.Errorf("has succeeded, and no record since version %d gives %+v", versions[0].Version, n)
		}
		racing = racing || slices.ContainsFunc(versions, n.notIn)
	}
	if racing && k.current {
		a.s.c.situations[allowedRacing]++
	}
	return nil
}

// explainDenial returns an error if no permissions of a credential explain that a call was denied.
func (a *admin) explainDenial(id wire.CredentialID, k call, start wire.Time, denial *client.Error) error {
	count := a.s.c.situations
	if strings.Contains(denial.Error(), "revoked") && a.wanted.Get(id).Revoked {
		count[deniedRevoked]++
		return nil
	}
	forbidden, across := 0, false
	for _, n := range k.needs {
		across = across || !slices.Equal(n.shards, k.needs[0].shards)
		if denial.Shard >= 0 && a.s.plan().Moves { // a read of the past also asks former owners
			n.shards = append(slices.Clip(n.shards), wire.ShardID(denial.Shard))
		}
		if slices.ContainsFunc(a.possible(id, n.shards, start), n.notIn) {
			forbidden++
		}
	}
	if forbidden == 0 {
		return fmt.Errorf("is denied, and all records give %+v: %w", k.needs, denial)
	}
	count[k.kind+deniedCall]++
	if k.kind == callCommit && k.current && forbidden == 1 && across {
		count[deniedAcross]++
	}
	return nil
}

// judge checks that no shard has a marked key, and that all have the operator's records.
func (a *admin) judge() error {
	for _, r := range running(a.s.c.shards...) {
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
