package participant

import (
	"bytes"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/twopc"
)

// permissionScenarios lists each scenario with the mutants that it must catch.
var permissionScenarios = []struct {
	name    string
	play    func(*one)
	catches []string
}{
	{"each entry of a transaction needs its right", eachEntryNeedsItsRight,
		[]string{"submit-unchecked", "prepare-unchecked", "writes-need-read-only", "reads-unchecked", "ranges-unchecked"}},
	{"a denial comes before validation", aDenialComesFirst, []string{"validated-before-rights"}},
	{"a result outlives a change of rights", aResultOutlivesAChange, nil},
	{"nothing denied is foreseen", nothingDeniedIsForeseen, []string{"denial-foreseen-as-commit"}},
	{"a leader refuses only what is final", aLeaderRefusesOnlyWhatIsFinal, []string{"leader-denies-by-rights", "unknown-credential-denied"}},
	{"a revoked user ends its transactions", aRevokedUserEndsItsTransactions, []string{"revoked-opens-session", "revoked-takes-moments"}},
	{"a session belongs to its credential", aSessionBelongsToItsCredential, []string{"session-has-no-owner", "inquiry-ignores-credential"}},
	{"nobody takes the ID of another client", nobodyTakesAnotherID, []string{"client-id-unbound"}},
	{"outcomes are for the same user or an admin", outcomesAreForTheSameUser, []string{"anybody-asks-for-outcomes"}},
	{"only admins change users", onlyAdminsChangeUsers, []string{"anybody-sets-users"}},
	{"users wait for their level", usersWaitForTheirLevel, []string{"users-below-their-level"}},
	{"snapshots have users", snapshotsHaveUsers, []string{"snapshot-without-owner", "hash-without-users"}},
	{"a rollback keeps a revocation", aRollbackKeepsARevocation, nil},
}

func TestPermissions(t *testing.T) {
	for _, s := range permissionScenarios {
		t.Run(s.name, func(t *testing.T) {
			o := withUsers(t)
			s.play(o)
			o.checkSums()
		})
	}
}

var (
	billingPermissions = perm.Permissions{Read: []string{"price/"}, Write: []string{"bill/"}}

	billing  = perm.Record{ID: 11, Name: "billing", Permissions: billingPermissions}
	rotated  = perm.Record{ID: 12, Name: "billing", Permissions: billingPermissions}
	stranger = perm.Record{ID: 13, Name: "stranger", Permissions: perm.Permissions{Write: []string{""}}}
	operator = perm.Record{ID: 14, Name: "operator", Permissions: perm.All}
)

func revoked(r perm.Record) perm.Record {
	r.Revoked = true
	return r
}

func withPermissions(r perm.Record, version uint64, to perm.Permissions) perm.Record {
	r.Version, r.Permissions = version, to
	return r
}

func withUsers(t failer) *one {
	o := newOne(t)
	o.do(wire.KindLevel, enc(&twopc.Level{To: feature.Users}))
	o.set(billing, rotated, stranger, operator)
	return o
}

func setUserBy(by wire.CredentialID, records ...perm.Record) []byte {
	m := perm.SetUser{Credential: by}
	for i := range records {
		m.Records = append(m.Records, records[i].Encoded())
	}
	return Encode(wire.KindSetUser, enc(&m))
}

func (o *one) set(records ...perm.Record) {
	o.t.Helper()
	o.want(o.run(setUserBy(0, records...)).Status, txn.StatusCommitted, "SetUser")
}

func (o *one) run(command []byte) Result {
	o.t.Helper()
	return o.do(wire.Kind(command[0]), command[1:])
}

func (o *one) decoded(command []byte) Command {
	o.t.Helper()
	d := o.NewDecoder()
	c, bad := d.Decode(command)
	if bad != nil {
		o.t.Fatalf("%s", bad.Detail)
	}
	return c
}

func (o *one) expect(holds bool, format string, args ...any) {
	o.t.Helper()
	if !holds {
		o.t.Errorf(format, args...)
	}
}

func (o *one) wantDenied(r Result, key, text string) {
	o.t.Helper()
	o.expect(r.Status == txn.StatusNo && r.Failure == txn.FailureDenied && string(r.Key) == key && strings.Contains(r.Denial, text),
		"%+v, want a denial of %q with the text %s", r, key, text)
}

// caller makes the commands of a client with a credential.
type caller struct {
	credential wire.CredentialID
	client     txn.ClientID
	session    wire.Op
}

func (o *one) login(r perm.Record) caller {
	c := caller{credential: r.ID, client: txn.ClientOf(r.ID, 1)}
	c.session = o.run(c.open(1)).Session
	return c
}

// as returns a caller that uses the ID and the session of c with another credential.
func (c caller) as(credential wire.CredentialID) caller {
	c.credential = credential
	return c
}

func (c caller) id(seq uint64) txn.ID { return txn.ID{Client: c.client, Seq: seq} }

func (c caller) open(first uint64) []byte {
	return Encode(wire.KindOpenSession, enc(&txn.OpenSession{Client: c.client, First: first, Credential: c.credential, Salt: 1}))
}

func (c caller) end() []byte {
	return Encode(wire.KindEndSession, enc(&txn.EndSession{Client: c.client, First: 1, Session: c.session, LowWater: 99, Credential: c.credential}))
}

func (c caller) submit(seq uint64, w txn.Work) []byte {
	return Encode(wire.KindSubmit, enc(&txn.Submit{ID: c.id(seq), Session: c.session, LowWater: 1, Work: w, Credential: c.credential}))
}

func (c caller) prepare(seq uint64, w txn.Work) []byte {
	members := []twopc.Member{{Shard: 0, Session: c.session}, {Shard: 5, Session: 9}}
	return Encode(wire.KindPrepare, enc(&twopc.Prepare{ID: c.id(seq), LowWater: 1, Members: members, Work: w, Secrets: hashes, Credential: c.credential}))
}

func (c caller) commit(seq uint64) []byte {
	return Encode(wire.KindCommit, enc(&twopc.Commit{ID: c.id(seq), Secret: ours.commit, Credential: c.credential}))
}

func (c caller) abort(seq uint64) []byte {
	return Encode(wire.KindAbort, enc(&twopc.Abort{ID: c.id(seq), Because: 5, Secret: ours.abort, Credential: c.credential}))
}

// resolve is the question of a coordinator or a participant, and lookUp that of another client.
func (c caller) resolve(seq uint64) []byte {
	return Encode(wire.KindResolve, enc(&twopc.Resolve{ID: c.id(seq), Session: c.session, Credential: c.credential}))
}

func (c caller) lookUp(seq uint64) []byte {
	c.session = 0
	return c.resolve(seq)
}

func eachEntryNeedsItsRight(o *one) {
	c, seq := o.login(billing), uint64(1)
	try := func(w txn.Work, key, text string) {
		for _, command := range []func(uint64, txn.Work) []byte{c.submit, c.prepare} {
			seq++
			before := o.store.Hash()
			o.wantDenied(o.run(command(seq, join(writes("bill/0"), w))), key, `user "billing" may not `+text)
			o.expect(o.store.Hash() == before && len(o.Prepared()) == 0, "a denied transaction has had an effect: %s", text)
		}
	}
	for _, w := range []txn.Write{
		{}, {Delete: true}, {Expiry: txn.TTL(wire.Second)}, {Op: txn.OpAdd}, {Op: txn.OpAppend}, {Op: txn.OpIfAbsent}, {Op: txn.OpIfEqual},
	} {
		w.Key, w.Value = []byte("price/1"), []byte("1")
		try(txn.Work{Writes: []txn.Write{w}}, "price/1", `write "price/1"`)
	}
	try(writes("\x00e\x00\x05bill/"), "\x00e\x00\x05bill/", `write "\x00e\x00\x05bill/"`)
	try(o.saw("price/1", "tax\n"), "tax\n", `read "tax\n"`)
	try(o.scanned("bill/", ""), "bill/", `read all keys from "bill/" on`)
	try(o.scanned("bill/", "price0"), "bill/", `read all keys from "bill/" up to "price0"`)

	allowed := join(o.saw("price/1", "bill/1"), o.scanned("price/", "price0"), o.scanned("bill/a", "bill/b"), writes("bill/1"))
	o.want(o.run(c.submit(100, allowed)).Status, txn.StatusCommitted, "within the prefixes")
	o.want(o.run(c.submit(101, txn.Work{})).Status, txn.StatusCommitted, "an empty transaction")

	// A merged transaction names a key that it reads and writes only as a read.
	merged := txn.Submit{ID: c.id(102), Session: c.session, Work: join(o.saw("price/1"), writes("", "bill/2")), Parts: txn.Parts{0, 1}, Credential: c.credential}
	o.wantDenied(o.do(wire.KindSubmit, enc(&merged)), "price/1", "write")
}

// Otherwise the answer would tell whether a key has changed or is locked.
func aDenialComesFirst(o *one) {
	c, outdated := o.login(billing), o.saw("tax")
	o.put("tax")
	o.want(o.status(wire.KindPrepare, prepare(5, writes("locked"))), txn.StatusYes, "prepare")
	o.wantDenied(o.run(c.submit(1, outdated)), "tax", "read")
	o.wantDenied(o.run(c.submit(2, writes("locked"))), "locked", "write")
	o.wantDenied(o.run(c.prepare(3, writes("locked"))), "locked", "write")
}

func aResultOutlivesAChange(o *one) {
	c := o.login(billing)
	allowed, denied := c.submit(1, writes("bill/1")), c.submit(2, writes("tax/1"))
	o.log(allowed, denied, setUserBy(0, withPermissions(billing, 1, perm.Permissions{Write: []string{"tax/"}})), c.submit(3, writes("tax/2")))
	o.want(o.run(allowed).Status, txn.StatusCommitted, "repeated after the right was taken")
	o.wantDenied(o.run(denied), "tax/1", "billing")
	o.expect(o.has("tax/2") && !o.has("tax/1"), "a grant does not hold from its place in the log on")
}

func nothingDeniedIsForeseen(o *one) {
	c, outdated := o.login(billing), o.saw("tax")
	o.put("tax")
	for _, w := range []txn.Work{writes("tax"), outdated} {
		t := o.decoded(c.submit(1, w)).(Transaction)
		_, _, ok := o.Foresee(t)
		o.expect(!ok && o.Denies(t), "the result of a denied transaction is foreseen")
		o.expect(o.Awaits(t), "a follower that lags behind a grant would drop the proposal")
	}
	status, _, ok := o.Foresee(o.decoded(c.submit(1, writes("bill/1"))).(Transaction))
	o.expect(ok && status == txn.StatusCommitted, "an allowed transaction is foreseen as %v, %v", status, ok)
	o.expect(!o.Awaits(o.decoded(c.as(stranger.ID).submit(1, writes("x"))).(Transaction)), "a stranger's proposal is awaited")
}

func aLeaderRefusesOnlyWhatIsFinal(o *one) {
	c := o.login(billing)
	reason := func(command []byte) txn.Reason {
		if bad := o.Refuses(o.decoded(command)); bad != nil {
			return bad.Reason
		}
		return 0
	}
	o.expect(reason(c.submit(1, writes("tax"))) == 0, "a transaction is refused that a grant in the log may allow")
	unknown := caller{credential: 99, client: txn.ClientOf(99, 1)}
	o.expect(reason(unknown.open(1)) == txn.ReasonNotReady, "a credential whose record is missing is refused as %v", reason(unknown.open(1)))
	o.want(o.run(unknown.open(1)).Status, txn.StatusExpired, "a session without a user")
	o.set(revoked(billing))
	for _, command := range [][]byte{c.submit(1, writes("bill/1")), c.prepare(1, txn.Work{}), c.open(2), setUserBy(stranger.ID, billing)} {
		o.expect(reason(command) == txn.ReasonDenied, "%v is not denied", wire.Kind(command[0]))
	}
	for _, command := range [][]byte{c.commit(1), c.abort(1), c.resolve(1), c.end()} {
		o.expect(reason(command) == 0, "%v of a revoked credential is refused", wire.Kind(command[0]))
	}
}

func aRevokedUserEndsItsTransactions(o *one) {
	c := o.login(billing)
	o.log(c.prepare(1, writes("bill/1")), c.prepare(2, writes("bill/2")), setUserBy(0, revoked(billing)))
	o.want(o.run(c.prepare(1, writes("bill/1"))).Status, txn.StatusYes, "a repeated Prepare")
	o.want(o.run(c.resolve(1)).Status, txn.StatusYes, "an inquiry")
	o.want(o.run(c.commit(1)).Status, txn.StatusCommitted, "Commit")
	o.want(o.run(c.abort(2)).Status, txn.StatusAborted, "Abort")
	o.wantDenied(o.run(c.submit(3, writes("bill/3"))), "bill/3", "credential 000000000000000b is revoked")
	o.wantDenied(o.run(c.submit(4, txn.Work{})), "", "revoked")
	r := o.run(c.open(5))
	o.expect(r.Session == 0 && r.Denial != "", "a revoked credential opens a session: %+v", r)
	o.expect(o.has("bill/1") && !o.has("bill/2") && !o.has("bill/3"), "the keys are wrong")
}

// The others know everything, even the secrets, and some have all permissions.
func aSessionBelongsToItsCredential(o *one) {
	c := o.login(billing)
	sum := txn.Work{Writes: []txn.Write{{Key: []byte("bill/n"), Op: txn.OpAdd, Value: []byte("5")}}}
	o.log(c.prepare(1, sum), c.submit(2, writes("tax")))
	for _, other := range []caller{c.as(stranger.ID), c.as(rotated.ID), c.as(0)} {
		for _, command := range [][]byte{
			other.prepare(1, sum), other.submit(2, writes("tax")), other.submit(3, writes("bill/1")), other.prepare(3, writes("bill/1")),
			other.commit(1), other.abort(1), other.abort(3), other.resolve(1), other.resolve(2), other.resolve(3), other.end(),
		} {
			before := o.digest
			r := o.run(command)
			o.expect(o.digest == before && (r.Status == txn.StatusNone || r.Status == txn.StatusExpired) && r.Key == nil && r.Sums == nil,
				"%v of credential %v: %+v", wire.Kind(command[0]), other.credential, r)
		}
	}
	o.expect(o.run(c.as(0).open(1)).Session == 0 && o.run(c.as(0).open(9)).Session == 0, "the default user takes the session over")
	rec, _ := o.Find(c.id(1))
	o.expect(rec.Credential == billing.ID && rec.Status == txn.StatusYes, "the record is %+v", rec)
}

func nobodyTakesAnotherID(o *one) {
	for _, client := range []txn.ClientID{txn.ClientOf(billing.ID, 1), 77} {
		o.log(caller{credential: stranger.ID, client: client}.open(1))
		o.expect(o.sessions[client] == nil, "a stranger has opened the session of client %x", client)
	}
}

func outcomesAreForTheSameUser(o *one) {
	c := o.login(billing)
	o.log(c.submit(1, writes("bill/1")))
	for _, asker := range []wire.CredentialID{billing.ID, rotated.ID, operator.ID, 0} {
		o.want(o.run(c.as(asker).lookUp(1)).Status, txn.StatusCommitted, "the outcome")
	}
	o.set(revoked(rotated), revoked(operator))
	for _, asker := range []wire.CredentialID{stranger.ID, rotated.ID, operator.ID} {
		for _, id := range []txn.ID{c.id(1), c.id(2), tid(1)} {
			before := o.digest
			r := o.run(caller{credential: asker, client: id.Client}.lookUp(id.Seq))
			o.expect(r.Status == 0 && r.Denial != "" && o.digest == before, "credential %v asks for %v: %+v", asker, id, r)
		}
	}
}

func onlyAdminsChangeUsers(o *one) {
	r := o.run(setUserBy(stranger.ID, withPermissions(stranger, 1, perm.All)))
	o.expect(r.Status == 0 && r.Denial != "" && !o.Users().Get(stranger.ID).Admin, "a user makes itself an admin: %+v", r)
	for range 2 {
		o.want(o.run(setUserBy(operator.ID, revoked(operator))).Status, txn.StatusCommitted, "an admin revokes itself")
	}
	o.expect(o.run(setUserBy(operator.ID, revoked(billing))).Denial != "", "a revoked admin changes users")
	o.set(withPermissions(operator, 9, perm.All))
	o.expect(o.Users().Valid() == 3, "%d valid credentials", o.Users().Valid())

	d := o.NewDecoder()
	_, bad := d.Decode(setUserBy(0, billing, perm.Record{ID: 1, Name: perm.DefaultUser}))
	o.expect(bad != nil && bad.Reason == txn.ReasonMalformed, "an invalid record: %+v", bad)
	_, bad = d.Decode(setUserBy(0, make([]perm.Record, perm.MaxSetUser+1)...))
	o.expect(bad != nil && bad.Reason == txn.ReasonTooLarge, "too many records: %+v", bad)

	var many []perm.Record
	for id := range perm.MaxValid - 3 {
		many = append(many, perm.Record{ID: wire.CredentialID(100 + id), Name: "a"})
	}
	o.users = o.users.Merge(many...)
	o.want(o.run(setUserBy(0, perm.Record{ID: 1, Name: "a"}, revoked(billing))).Status, txn.StatusFull, "one credential too many")
	o.expect(o.Users().Get(billing.ID).Revoked, "a revocation fails with its neighbour")
}

// Older versions skip a SetUser.
func usersWaitForTheirLevel(o *one) {
	o = newOne(o.t)
	o.do(wire.KindLevel, enc(&twopc.Level{To: feature.Users - 1}))
	o.log(setUserBy(0, billing), caller{billing.ID, me, 1}.submit(1, writes("bill/1")))
	o.expect(o.Users().Len() == 0 && o.Stats().Unreadable == 2, "%d users, %+v", o.Users().Len(), o.Stats())
}

func snapshotsHaveUsers(o *one) {
	c := o.login(billing)
	o.log(c.submit(1, writes("tax")), c.prepare(2, writes("bill/1")), setUserBy(0, revoked(stranger)))
	snapshot, hash, users := o.Snapshot(), o.Hash(), o.Users()
	o.users = o.users.Merge(revoked(billing))
	o.expect(o.Hash() != hash, "the hash does not depend on the users")
	for _, budget := range []int{7, 1 << 20} {
		to := &one{t: o.t, State: newState()}
		g := to.Stage()
		for cursor, last := []byte(nil), false; !last; {
			o.expect(g.Complete() != nil, "a part of a snapshot is complete")
			var data []byte
			data, cursor, last, _ = snapshot.Piece(cursor, budget)
			if err := g.Add(data); err != nil {
				o.t.Fatalf("%v", err)
			}
		}
		if err := g.Complete(); err != nil {
			o.t.Fatalf("%v", err)
		}
		to.Restore(g)
		to.expect(to.Hash() == hash && to.Users().Digest() == users.Digest(), "the copy differs")
		to.wantDenied(to.run(c.submit(1, writes("tax"))), "tax", `user "billing" may not write "tax"`)
		to.want(to.run(c.commit(2)).Status, txn.StatusCommitted, "Commit at the copy")
	}
}

func aRollbackKeepsARevocation(o *one) {
	c := o.login(billing)
	cut := o.Clock() + 1
	o.log(c.submit(1, writes("bill/1")), setUserBy(0, revoked(billing)))
	o.RestoreCopy(wire.Generation(1).Base()+1, [][]byte{c.submit(2, writes("bill/2"))})
	o.do(wire.KindRollback, enc(&twopc.Rollback{Cuts: []txn.Timestamp{cut}}))
	o.expect(!o.has("bill/1") && !o.has("bill/2"), "a write has survived the rollback, or a merge has escaped the check")
	o.expect(o.Users().Get(billing.ID).Revoked, "the revocation is undone")
}

// These are the bytes of versions without users.
func TestCommandsOfTheDefaultUserKeepTheirBytes(t *testing.T) {
	id, secret := "\x92\x07\x01", "\xc4\x10"+strings.Repeat("\x00", 16)
	for _, c := range []struct {
		got  []byte
		want string
	}{
		{txn.OpenSessionBody.Append(nil, &txn.OpenSession{Client: me, First: 1}), "\x94\x07\x01\xc2\xa0"},
		{txn.EndSessionBody.Append([]byte("x"), &txn.EndSession{Client: me}), "x\x94\x07\x00\x00\x00"},
		{txn.SubmitBody.Append(nil, &txn.Submit{ID: tid(1)}), "\x97" + id + "\x00\x00\x93\xc0\xc0\xc0\x00\xc2\xc2"},
		{twopc.PrepareBody.Append(nil, &twopc.Prepare{ID: tid(1)}), "\x98" + id + "\x00\xc0\x93\xc0\xc0\xc0\x92" + secret + secret + "\x00\xc2\xc2"},
		{twopc.CommitBody.Append(nil, &twopc.Commit{ID: tid(1)}), "\x93" + id + "\x00" + secret},
		{twopc.AbortBody.Append(nil, &twopc.Abort{ID: tid(1)}), "\x93" + id + "\x00" + secret},
		{twopc.ResolveBody.Append(nil, &twopc.Resolve{ID: tid(1)}), "\x93" + id + "\x00\xc2"},
		{twopc.ResolveBody.Append(nil, &twopc.Resolve{ID: tid(1), Credential: 256}), "\x94" + id + "\x00\xc2\xcd\x01\x00"},
	} {
		if !bytes.Equal(c.got, []byte(c.want)) {
			t.Errorf("%x, want %x", c.got, c.want)
		}
	}
}

func TestAnAllowedTransactionIsCheckedWithoutAllocations(t *testing.T) {
	o := withUsers(t)
	c := o.decoded(o.login(billing).submit(1, join(writes("bill/1"), o.saw("price/1"), o.scanned("bill/", "bill0")))).(Transaction)
	if n := testing.AllocsPerRun(100, func() { _, _ = o.Denies(c), o.Refuses(c) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
