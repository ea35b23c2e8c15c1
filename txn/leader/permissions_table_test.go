package leader

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/gate"
	"github.com/anodekv/anode/txn/tapir"
	"github.com/anodekv/anode/txn/twopc"
)

// A permissionRow is one request, and the users who may send it. All others are denied.
type permissionRow struct {
	name    string
	kind    wire.Kind
	allowed []wire.CredentialID
	make    func(o *guarded, as wire.CredentialID) any
}

var (
	inside  = []wire.CredentialID{root, operator, everyKey, billing}
	outside = inside[:3]
	admins  = inside[:2]
)

// byKey returns the rows for a request about one key, inside and outside of billing's prefixes.
func byKey(name string, kind wire.Kind, writing bool, build func(o *guarded, as wire.CredentialID, key string) any) (rows []permissionRow) {
	readOnly := inside
	if writing {
		readOnly = outside
	}
	for _, c := range []struct {
		key     string
		allowed []wire.CredentialID
	}{{"bill/", inside}, {"bill/1", inside}, {"price/1", readOnly}, {"bill", outside}, {"bill0", outside}, {"tax/1", outside}} {
		rows = append(rows, permissionRow{name + " " + c.key, kind, c.allowed, func(o *guarded, as wire.CredentialID) any { return build(o, as, c.key) }})
	}
	return rows
}

// byRange does the same for a range.
func byRange(name string, kind wire.Kind, build func(o *guarded, as wire.CredentialID, start, end string) any) (rows []permissionRow) {
	for _, c := range []struct {
		start, end string
		allowed    []wire.CredentialID
	}{
		{"bill/", "bill0", inside}, {"price/a", "price/b", inside},
		{"bill/", "", outside}, {"bill/", "bill0\x00", outside}, {"bill", "bill0", outside}, {"", "", outside},
		{"bill/", "price0", outside}, {"\x00", "\x01", outside},
	} {
		rows = append(rows, permissionRow{name + " " + c.start + " to " + c.end, kind, c.allowed,
			func(o *guarded, as wire.CredentialID) any { return build(o, as, c.start, c.end) }})
	}
	return rows
}

func readRows(name string, change func(*txn.ReadRequest)) []permissionRow {
	return byKey(name, wire.KindRead, false, func(o *guarded, _ wire.CredentialID, key string) any {
		m := o.get("bill/first", key)
		change(m)
		return m
	})
}

func scanRows(name string, change func(*txn.ScanRequest)) []permissionRow {
	return byRange(name, wire.KindScan, func(o *guarded, _ wire.CredentialID, start, end string) any {
		m := o.scanOf(start, end)
		change(m)
		return m
	})
}

func transactionRows(kind wire.Kind, of func(*guarded, wire.CredentialID, txn.Work) any) []permissionRow {
	return slices.Concat(
		byKey("write", kind, true, func(o *guarded, as wire.CredentialID, key string) any { return of(o, as, writes(key)) }),
		byKey("delete", kind, true, func(o *guarded, as wire.CredentialID, key string) any { return of(o, as, deletes(key)) }),
		byKey("read", kind, false, func(o *guarded, as wire.CredentialID, key string) any { return of(o, as, o.saw(key)) }),
		byRange("range", kind, func(o *guarded, as wire.CredentialID, start, end string) any { return of(o, as, o.scanned(start, end)) }),
	)
}

// ownerRows returns the rows of a command about a session, with the sender's credential and with
// that of "default".
func ownerRows(kind wire.Kind, build func(o *guarded, of wire.CredentialID) any) []permissionRow {
	return []permissionRow{
		{"its own", kind, inside, build},
		{"that of default", kind, inside[:1], func(o *guarded, _ wire.CredentialID) any { return build(o, root) }},
	}
}

func permissionRows() []permissionRow {
	only := func(name string, kind wire.Kind, allowed []wire.CredentialID, build func(*guarded) any) []permissionRow {
		return []permissionRow{{name, kind, allowed, func(o *guarded, _ wire.CredentialID) any { return build(o) }}}
	}
	reserved := func(o *guarded, prefix string) any {
		m := o.watchOf(prefix)
		m.Select.Reserved = true
		return m
	}
	return slices.Concat(
		readRows("in a transaction", func(*txn.ReadRequest) {}),
		readRows("linearizable", func(m *txn.ReadRequest) { m.Linearizable = true }),
		readRows("for update", func(m *txn.ReadRequest) { m.ForUpdate = true }),
		readRows("of a snapshot", func(m *txn.ReadRequest) { m.Time = 1 }),
		only("reserved", wire.KindRead, outside, func(o *guarded) any { return o.get("\x00h\x00\x01tbill/") }),
		byKey("key", wire.KindValidate, false, func(o *guarded, _ wire.CredentialID, key string) any {
			return &txn.ValidateRequest{Nonce: o.next(), Work: o.saw(key)}
		}),
		byRange("range", wire.KindValidate, func(o *guarded, _ wire.CredentialID, start, end string) any {
			return &txn.ValidateRequest{Nonce: o.next(), Work: o.scanned(start, end)}
		}),
		scanRows("forward", func(*txn.ScanRequest) {}),
		scanRows("reverse", func(m *txn.ScanRequest) { m.Reverse = true }),
		scanRows("count", func(m *txn.ScanRequest) { m.CountOnly, m.Linearizable = true, true }),
		scanRows("of a snapshot", func(m *txn.ScanRequest) { m.Time = 1 }),
		only("no keys", wire.KindScan, inside, func(o *guarded) any { return o.scanOf("now", "now") }),
		only("copy", wire.KindScan, admins, func(o *guarded) any {
			m := o.scanOf("bill/", "bill0")
			m.Copy = true
			return m
		}),
		byKey("prefix", wire.KindWatch, false, func(o *guarded, _ wire.CredentialID, key string) any { return o.watchOf(key) }),
		only("all", wire.KindWatch, outside, func(o *guarded) any { return o.watchOf("") }),
		only("nothing", wire.KindWatch, inside, func(o *guarded) any { return o.watchOf("\x00") }),
		only("reserved", wire.KindWatch, outside, func(o *guarded) any { return reserved(o, "\x00") }),
		only("all", wire.KindUsers, admins, func(o *guarded) any { return &perm.UsersRequest{Nonce: o.next()} }),
		[]permissionRow{{"new", wire.KindSetUser, admins, func(o *guarded, as wire.CredentialID) any { return o.setUser(as, writer(stranger, 1, "x")) }}},
		[]permissionRow{{"all", wire.KindSetGate, outside, func(o *guarded, as wire.CredentialID) any {
			return &gate.Set{Nonce: o.next(), Credential: as}
		}}},
		only("as default", wire.KindSetUser, inside[:1], func(o *guarded) any { return o.setUser(root, writer(stranger, 1, "x")) }),
		transactionRows(wire.KindSubmit, func(o *guarded, as wire.CredentialID, w txn.Work) any { return o.submitOf(as, w) }),
		transactionRows(wire.KindPrepare, func(o *guarded, as wire.CredentialID, w txn.Work) any { return o.prepareOf(as, w) }),
		byKey("write", wire.KindPropose, true, func(o *guarded, as wire.CredentialID, key string) any { return o.submitOf(as, writes(key)) }),
		ownerRows(wire.KindPropose, func(o *guarded, of wire.CredentialID) any { return o.submitOf(of, writes("bill/1")) }),
		ownerRows(wire.KindSubmit, func(o *guarded, of wire.CredentialID) any { return o.submitOf(of, writes("bill/1")) }),
		ownerRows(wire.KindPrepare, func(o *guarded, of wire.CredentialID) any { return o.prepareOf(of, writes("bill/1")) }),
		ownerRows(wire.KindOpenSession, func(o *guarded, of wire.CredentialID) any {
			return &txn.OpenSession{Client: clientOf(of), First: o.next(), Credential: of, Salt: 9}
		}),
		ownerRows(wire.KindEndSession, func(o *guarded, of wire.CredentialID) any {
			return &txn.EndSession{Client: clientOf(of), First: 1, Session: o.sessions[of], Credential: of}
		}),
		ownerRows(wire.KindCommit, func(o *guarded, of wire.CredentialID) any {
			return &twopc.Commit{ID: o.lock(of, "bill/1"), Time: o.s.Clock(), Secret: ours.commit, Credential: of}
		}),
		ownerRows(wire.KindAbort, func(o *guarded, of wire.CredentialID) any {
			return &twopc.Abort{ID: o.lock(of, "bill/1"), Because: 5, Secret: ours.abort, Credential: of}
		}),
		ownerRows(wire.KindResolve, func(o *guarded, of wire.CredentialID) any {
			return &twopc.Resolve{ID: o.lock(of, "bill/1"), Session: o.sessions[of], Credential: of}
		}),
		[]permissionRow{{"of another client", wire.KindResolve, admins, func(o *guarded, as wire.CredentialID) any {
			return &twopc.Resolve{ID: o.lock(root, "bill/1"), Credential: as}
		}}},
	)
}

// play sends the request of a row, and returns the first thing that the leader says.
func (r *permissionRow) play(o *guarded, as wire.CredentialID, m any) string {
	if r.kind == wire.KindPropose {
		o.ProposeFrom(o.now, callerOf(as), o.proposal(wire.KindSubmit, enc(m)), tapir.Keys{})
	} else {
		o.RequestFrom(o.now, callerOf(as), r.kind, enc(m))
	}
	o.takeReady()
	o.goOn()
	if r.kind == wire.KindWatch {
		o.Tick(o.now.Add(txn.WatchWait))
		o.takeReady()
	}
	for _, reply := range o.replies {
		o.expect(r.name+": the ticket of a reply", reply.Ticket, callerOf(as).Ticket)
	}
	return o.heard()
}

// everyRequest sends each request of the table as each user, and again after its revocation.
func everyRequest(t failer) {
	success := []string{"ReadReply", "ValidateReply", "ScanReply", "WatchReply", "UsersReply", "GateReply", "SessionReply",
		committed, votedYes, txn.StatusAborted.String(), txn.StatusExpired.String()}
	ending := []wire.Kind{wire.KindCommit, wire.KindAbort, wire.KindResolve, wire.KindEndSession}
	for _, r := range permissionRows() {
		for _, as := range inside {
			for _, revoke := range []bool{false, true}[:1+min(as, 1)] {
				o := newGuarded(t)
				m := r.make(o, as)
				if revoke {
					o.set(revoked(as))
				}
				before := o.s.Store().Hash()
				got := r.play(o, as, m)
				allowed := slices.Contains(r.allowed, as) && (!revoke || slices.Contains(ending, r.kind) && r.name == "its own")
				switch {
				case allowed && (!slices.Contains(success, got) || slices.ContainsFunc(o.events, func(e string) bool { return !strings.Contains(e, "changed") })):
					t.Fatalf("%v, %q, as %v, revoked %t: %q and %q, want it allowed", r.kind, r.name, as, revoke, got, o.events)
				case !allowed && (got != denied || len(o.events) != 1 || o.s.Store().Hash() != before):
					t.Fatalf("%v, %q, as %v, revoked %t: %q and %q, want one denial", r.kind, r.name, as, revoke, got, o.events)
				}
			}
		}
	}
}

func TestEveryRequestInsideAndOutsideOfItsPermissions(t *testing.T) { everyRequest(t) }

func TestEveryKindOfRequestHasPermissions(t *testing.T) {
	rows := permissionRows()
	for _, kind := range append(RequestKinds(), wire.KindPropose) {
		allowed := slices.ContainsFunc(rows, func(r permissionRow) bool { return r.kind == kind && len(r.allowed) > 0 })
		if !allowed || !slices.ContainsFunc(rows, func(r permissionRow) bool { return r.kind == kind && len(r.allowed) < len(inside) }) {
			t.Errorf("%v needs rows in rightsRows that are allowed and denied", kind)
		}
	}
}
