package sim

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/anodekv/anode/bench/check/programs"
	"github.com/anodekv/anode/internal/auth/login"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/txn/coordinator"
)

// Situations of changes of users.
const (
	userNarrowed = "rights narrowed"
	userWidened  = "rights granted"
	userRotated  = "credential rotated"
	userRevoked  = "credential revoked"
	userMissed   = "change of users that a shard did not confirm"
	userElecting = "change of users during a view change"
	userMoving   = "change of users during a change of members"
	userOutlived = "change of users that outlived a cold start"
)

// keptPrefixes are those that no user loses. Nobody gets marked keys.
var keptPrefixes = []string{receiptPrefix, lockPrefix, scratchPrefix}

// fullPermissions lets a user run the workload.
func fullPermissions() perm.Permissions {
	return perm.Permissions{Write: append([]string{keyPrefix + "/", expiringPrefix, tickets}, keptPrefixes...)}
}

func hasFullPermissions(r *perm.Record) bool { return slices.Equal(r.Write, fullPermissions().Write) }

// narrowPermissions draws a part of the full permissions. Some kinds of keys have several prefixes,
// so that a transaction can have allowed and denied keys of one kind.
func (a *admin) narrowPermissions() perm.Permissions {
	w, k := a.s.w, a.s.plan().keys()
	prefixes := slices.Concat([]string{expiringPrefix, tickets},
		k.Many(programs.Register, min(k.Registers, 8)), k.Many(programs.Cell, k.Cells), k.Many(programs.Own, 2*k.OwnPairs))
	for _, kind := range []string{
		programs.List, programs.Account, programs.Counter, programs.Set, programs.Exclusive, programs.OnCall, programs.Slot,
		programs.Hot, programs.BesideHot, programs.Busy, programs.Sum,
	} {
		prefixes = append(prefixes, k.Key(kind))
	}
	has := perm.Permissions{Write: slices.Clone(keptPrefixes)}
	lost := []float64{0.1, 0.3, 1}[w.rand.Intn(3)]
	for _, p := range prefixes {
		if !w.chance(lost) {
			has.Write = append(has.Write, p)
		} else if w.chance(0.5) {
			has.Read = append(has.Read, p)
		}
	}
	return has
}

// admin is the operator who changes users, one shard after the other. There is a user for each
// client of the workload and one for the stranger. Their processes begin as the user "default".
type admin struct {
	*driver
	secrets map[wire.CredentialID][]byte
	// wanted has the newest records, and versions all that were ever sent, oldest first.
	wanted   perm.Table
	versions map[wire.CredentialID][]perm.Record
	// newest has the credential of each user by its client, and current those that a shard has.
	newest, current map[int]wire.CredentialID
	// rotated is a credential that has a successor and is not revoked yet, or nil.
	rotated *perm.Record
	// confirmed has the answers of each shard, oldest first.
	confirmed [][]confirmation
	// born is when each value was made up.
	born     map[string]wire.Time
	finished bool
}

// confirmation says that a shard has had some records, or later ones, since some time.
type confirmation struct {
	at         wire.Time
	table      perm.Table
	generation wire.Generation
}

// startAccess starts the roll and the operator, if the run has access control.
func (s *simulation) startAccess() {
	if s.c.access == nil {
		return
	}
	a := &s.c.access.admin
	*a = admin{
		driver: s.newDriver(adminHost, true), secrets: map[wire.CredentialID][]byte{},
		confirmed: make([][]confirmation, s.plan().mostShards()), born: map[string]wire.Time{},
		versions: map[wire.CredentialID][]perm.Record{}, newest: map[int]wire.CredentialID{}, current: map[int]wire.CredentialID{},
	}
	a.later()
	s.w.after(0, s.spreadUsers)
	if s.plan().Roll != RollNothing {
		s.w.after(s.w.between(0, wire.Second), s.roll)
	}
}

// spreadUsers lets each node fetch the records of another, as their base ports do.
func (s *simulation) spreadUsers() {
	for _, to := range s.c.hosts {
		if from := s.c.hosts[s.w.rand.Intn(len(s.c.hosts))]; !from.down && !from.paused && !to.down {
			table, users := from.users.Table(), to.users
			s.c.net.carry(from.id, to.id, func() { users.Union(table) })
		}
	}
	s.w.after(wire.Second, s.spreadUsers)
}

func (a *admin) later() {
	a.s.w.after(a.s.w.between(0, 100*wire.Millisecond+a.s.pauses()/2), a.command)
}

// command makes a change and sends it. After the faults it gives all users their full permissions.
func (a *admin) command() {
	s, c := a.s, a.s.c
	ready := len(a.newest) > 0 || !slices.ContainsFunc(c.liveShards(), func(shard []*hosted) bool {
		return !slices.ContainsFunc(running(shard), func(r *hosted) bool { return r.engine.Participant().Level() >= feature.Oldest })
	})
	switch {
	case s.healed:
		for user := range len(a.newest) {
			if r := a.wanted.Get(a.newest[user]); !hasFullPermissions(r) {
				a.set(r, func(r *perm.Record) { r.Permissions = fullPermissions() })
			}
		}
		if a.finished = !slices.ContainsFunc(c.shardIDs(), func(g wire.ShardID) bool { return len(a.lacking(g)) > 0 }); a.finished {
			return
		}
	case !ready:
	case len(a.newest) == 0:
		for user := range s.plan().Clients + 1 {
			a.add(user, fullPermissions())
		}
	default:
		a.change()
	}
	a.send(c.shardIDs())
}

// add gives a user a new credential.
func (a *admin) add(user int, has perm.Permissions) {
	secret := binary.LittleEndian.AppendUint64(make([]byte, wire.KeySize-8), a.s.w.rand.Uint64())
	credential := login.NewCredential([wire.KeySize]byte(secret))
	r := credential.Record(fmt.Sprint(marked, user), has)
	a.newest[user] = r.ID
	a.secrets[r.ID] = secret
	a.wanted = a.wanted.Merge(r)
	a.versions[r.ID] = []perm.Record{r}
}

// set makes the next version of a record.
func (a *admin) set(old *perm.Record, change func(*perm.Record)) {
	r := *old
	r.Version++
	change(&r)
	a.wanted, a.versions[r.ID] = a.wanted.Merge(r), append(a.versions[r.ID], r)
}

// change revokes a credential that was rotated, or changes one user.
func (a *admin) change() {
	w, count := a.s.w, a.s.c.situations
	user := w.rand.Intn(a.s.plan().Clients)
	if w.chance(0.3) {
		user = 0 // it may have a crowd
	}
	r := a.wanted.Get(a.newest[user])
	switch {
	case a.rotated != nil && w.chance(0.6): // its process may still run
		count[userRevoked]++
		a.set(a.rotated, func(r *perm.Record) { r.Revoked = true })
		a.rotated = nil
	case a.rotated == nil && w.chance(0.2):
		count[userRotated]++
		a.rotated = r
		a.add(user, r.Permissions)
	case !hasFullPermissions(r):
		count[userWidened]++
		a.set(r, func(r *perm.Record) { r.Permissions = fullPermissions() })
	default:
		count[userNarrowed]++
		a.set(r, func(r *perm.Record) { r.Permissions = a.narrowPermissions() })
	}
}

// lacking returns the records that a shard has not confirmed.
func (a *admin) lacking(g wire.ShardID) (records []perm.Encoded) {
	has := a.tableAt(g, a.s.w.now)
	for r := range a.wanted.All() {
		if has.Lacks(r) {
			records = append(records, r.Encoded())
		}
	}
	return records
}

// send writes to some shards what they lack. If one does not answer, the next command tries again.
func (a *admin) send(shards []wire.ShardID) {
	if len(shards) == 0 {
		a.later()
		return
	}
	c, g := a.s.c, shards[0]
	records, generation := a.lacking(g), c.epochs[g].Generation()
	if len(records) == 0 || a.layout.replicas(g) == 0 {
		a.send(shards[1:])
		return
	}
	if slices.ContainsFunc(running(c.shards[g]), func(r *hosted) bool { return r.seen.Status == paxos.Changing }) {
		c.situations[userElecting]++
	}
	if c.changes != nil && c.changes.phase(g) != unchanging {
		c.situations[userMoving]++
	}
	a.coord.SetUsers(a.now(), a.await(func(done coordinator.Completion) {
		switch done.Result {
		case coordinator.ResultCommitted:
			a.confirmed[g] = append(a.confirmed[g], confirmation{c.w.now, a.wanted, generation})
			for user, id := range a.newest {
				if !a.staysDefault(user) {
					a.current[user] = id
				}
			}
		case coordinator.ResultCancelled, coordinator.ResultMoved:
			c.situations[userMissed]++
		default:
			if c.situations[userMissed]++; !a.s.memory.void {
				c.w.fail("%v does not store users: %v, %v", g, done.Result, done.Cause)
			}
		}
		a.send(shards[1:])
	}), g, records)
}

// inherit records that a shard has taken slots. It must have the records that their source had
// confirmed when it released them, so the operator does not send these.
func (a *admin) inherit(target, source wire.ShardID, released wire.Time) {
	c := a.s.c
	has := a.tableAt(target, c.w.now)
	if all := has.Union(a.tableAt(source, released)); all.Digest() != has.Digest() {
		a.confirmed[target] = append(a.confirmed[target], confirmation{c.w.now, all, c.epochs[target].Generation()})
		c.situations[usersInherited]++
	}
}

// staysDefault reports whether a client gets no credential, so that it can work in plaintext.
func (a *admin) staysDefault(user int) bool {
	return user == 1 && (a.s.plan().Roll == RollUp || a.s.plan().Roll == RollDown)
}

// tableAt returns what a shard had confirmed at some time. An accepted loss takes confirmed
// records, and a power loss must not.
func (a *admin) tableAt(g wire.ShardID, at wire.Time) perm.Table {
	for _, k := range slices.Backward(a.confirmed[g]) {
		if k.at <= at && (a.s.ledger != nil || k.generation == a.s.c.epochs[g].Generation()) {
			return k.table
		}
	}
	return perm.Table{}
}

// unrest says what the operator or the clients have yet to do, or returns "".
func (a *admin) unrest() string {
	if !a.finished {
		return "the operator has not finished the change of users"
	}
	for _, c := range a.s.clients {
		if c.outdated() {
			return fmt.Sprintf("client %d has its old credential", c.id)
		}
	}
	return ""
}
