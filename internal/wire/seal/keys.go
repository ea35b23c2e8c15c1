package seal

import (
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/dchest/siphash"

	"github.com/anodekv/anode/internal/wire"
)

const (
	secretBytes = 32
	// markMask selects the bits of Ticket.Random that identify the master. If they also fit an
	// earlier master of a node by chance, the node cannot decrypt, and the client logs in again.
	markMask = 1<<16 - 1
	// LoginBytes is the size of an encoded [Login].
	LoginBytes = ticketBytes + secretBytes + 2*wire.KeySize
)

// secret is a key from which others are expanded.
type secret [secretBytes]byte

func extract(keys ...wire.Key) secret {
	var all []byte
	for _, k := range keys {
		b := k.Bytes()
		all = append(all, b[:]...)
	}
	return secret(must(hkdf.Extract(sha256.New, all, []byte("anode frames 1"))))
}

// expand returns n bytes for a purpose. No purpose is the beginning of another.
func (s *secret) expand(purpose string, context []byte, n int) []byte {
	return must(hkdf.Expand(sha256.New, s[:], purpose+string(context), n))
}

func (s *secret) key(purpose string) wire.Key {
	return wire.NewKey([wire.KeySize]byte(s.expand(purpose, nil, wire.KeySize)))
}

// must is for errors that only wrong sizes cause, or a mode that [Usable] reports.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// master is the source of the keys of logins, for one replica key and one client key.
type master struct {
	secret
	client           wire.Key
	mark, note, cell wire.Key
}

func newMaster(replica, client wire.Key) master {
	m := master{secret: extract(replica, client), client: client}
	m.mark, m.note, m.cell = m.key("marks"), m.key("notes"), m.key("cells")
	return m
}

// marked returns the ticket with the mark of this master.
func (m *master) marked(t wire.Ticket) wire.Ticket {
	t.Random &^= markMask
	var b [ticketBytes]byte
	t.Random |= sum(m.mark, appendTicket(b[:0], t)) & markMask
	return t
}

func (m *master) login(t wire.Ticket) Login {
	key := m.expand("login", appendTicket(nil, t), secretBytes)
	return Login{Ticket: t, key: secret(key), ticketKey: TicketKey(m.note, t), cell: m.cell}
}

func sum(key wire.Key, data []byte) uint64 {
	b, le := key.Bytes(), binary.LittleEndian
	return siphash.Hash(le.Uint64(b[:]), le.Uint64(b[8:]), data)
}

// derive is [wire.Key.Derive] for a purpose of 8 bytes. It allocates nothing.
func derive(key wire.Key, purpose, number uint64) wire.Key {
	var in [17]byte
	var out [wire.KeySize]byte
	le := binary.LittleEndian
	le.PutUint64(in[:], purpose)
	le.PutUint64(in[8:], number)
	le.PutUint64(out[:], sum(key, in[:]))
	in[16] = 1
	le.PutUint64(out[8:], sum(key, in[:]))
	return wire.NewKey(out)
}

// Purposes of the keys that come from a ticket key. The kernel programs know the first.
const forNotes, forHashes = 1, 2

// TicketKey returns the key of a ticket under the result of [Keys.NoteMaster].
func TicketKey(noteMaster wire.Key, t wire.Ticket) wire.Key {
	return derive(noteMaster, uint64(t.Credential), t.Random)
}

// NoteKey returns the key for the MACs of Propose and Noted.
func NoteKey(ticketKey wire.Key, bootstrap uint64) wire.Key {
	return derive(ticketKey, forNotes, bootstrap)
}

// Login is a ticket and its secret keys.
type Login struct {
	Ticket          wire.Ticket
	key             secret
	ticketKey, cell wire.Key
}

// Append appends [LoginBytes] bytes, which are secret.
func (l *Login) Append(dst []byte) []byte {
	ticketKey, cell := l.ticketKey.Bytes(), l.cell.Bytes()
	return append(appendTicket(dst, l.Ticket), slices.Concat(l.key[:], ticketKey[:], cell[:])...)
}

// ParseLogin decodes the result of [Login.Append].
func ParseLogin(b []byte) (l Login, ok bool) {
	if len(b) != LoginBytes {
		return l, false
	}
	keys := b[ticketBytes+secretBytes:]
	l = Login{Ticket: parseTicket(b), key: secret(b[ticketBytes:]),
		ticketKey: wire.NewKey([wire.KeySize]byte(keys)), cell: wire.NewKey([wire.KeySize]byte(keys[wire.KeySize:]))}
	return l, l.Ticket.Random != 0
}

// Keys are the keys of a node or of a client, for one bootstrap number. They never change, and any
// goroutine may use them. The nil Keys encrypt and decrypt nothing.
type Keys struct {
	bootstrapped bool // for the ports of replicas
	bootstrap    uint64
	// A node has these. The first of each list comes from the keys under which it sends.
	masters []master
	nodes   []secret
	toNodes bool // frames for nodes are encrypted
	// A client has its logins, the current one first.
	logins []Login
	// note is the note key of the current login at the ports of replicas. Each answer of a kernel
	// needs it.
	note wire.Key
}

// ForNode returns the keys of a base port from those of the key file, or nil without a replica key.
func ForNode(file wire.Keys, mode wire.Encryption) *Keys {
	if file.Replica.Zero() {
		return nil
	}
	k := &Keys{toNodes: mode != wire.EncryptionOff}
	for _, replica := range slices.DeleteFunc([]wire.Key{file.Replica, file.AcceptOnly.Replica}, wire.Key.Zero) {
		root := extract(replica)
		k.nodes = append(k.nodes, secret(root.expand("nodes", nil, secretBytes)))
		for _, client := range slices.DeleteFunc([]wire.Key{file.Client, file.AcceptOnly.Client}, wire.Key.Zero) {
			k.masters = append(k.masters, newMaster(replica, client))
		}
	}
	return k
}

// ForClient returns the keys of a client for base ports. The earlier logins serve for requests that
// name their tickets, and for the replies to those.
func ForClient(current Login, earlier ...Login) *Keys {
	return &Keys{logins: append([]Login{current}, earlier...)}
}

// Bootstrapped returns the keys for the ports of replicas in the cluster with that bootstrap
// number.
func (k *Keys) Bootstrapped(number uint64) *Keys {
	if k == nil {
		return nil
	}
	bootstrapped := *k
	bootstrapped.bootstrapped, bootstrapped.bootstrap = true, number
	if len(k.logins) > 0 {
		bootstrapped.note = NoteKey(k.logins[0].ticketKey, number)
	}
	return &bootstrapped
}

// Bootstrap returns the argument of [Keys.Bootstrapped].
func (k *Keys) Bootstrap() uint64 { return k.bootstrap }

// EncryptsForNodes reports whether these are the keys of a node whose encryption is not off.
func (k *Keys) EncryptsForNodes() bool { return k != nil && k.toNodes }

// Ticket returns the ticket of a client's current login. It is zero for other keys.
func (k *Keys) Ticket() wire.Ticket {
	if k == nil || len(k.logins) == 0 {
		return wire.Ticket{}
	}
	return k.logins[0].Ticket
}

// OfStreams returns k if these are a client's keys for the ports of replicas, and otherwise nil.
func (k *Keys) OfStreams() *Keys {
	if k.Ticket().Plaintext() || !k.bootstrapped {
		return nil
	}
	return k
}

// Issue returns a new login, which a node may give only to the holder of the credential. client is
// the key of the key file that the user "default" has shown, so that its ticket ends with that key.
// For other users it is the node's client key. Issue fails if the node does not accept that key.
func (k *Keys) Issue(id wire.CredentialID, client wire.Key, random uint64) (l Login, ok bool) {
	for i := range k.masters {
		if m := &k.masters[i]; m.client == client {
			return m.login(m.marked(wire.Ticket{Credential: id, Random: random | (markMask + 1)})), true
		}
	}
	return l, false
}

// NoteMaster returns the key from which a node's kernel programs derive note keys. It is
// zero if they record proposals in plaintext, see [Keys.CellKey].
func (k *Keys) NoteMaster() wire.Key {
	if k.CellKey().Zero() {
		return wire.Key{}
	}
	return k.masters[0].note
}

// TestTicket returns a ticket of the user "default" under [Keys.NoteMaster], with which a node
// tests its kernel programs. It is zero if they work in plaintext.
func (k *Keys) TestTicket() wire.Ticket {
	if k.CellKey().Zero() {
		return wire.Ticket{}
	}
	return k.masters[0].marked(wire.Ticket{Random: markMask + 1})
}

// ProposalKeys returns the keys for the cells and for the hash of proposals under a ticket. They
// are zero without a ticket, and if the ticket has no keys here.
func (k *Keys) ProposalKeys(t wire.Ticket) (cell, hash wire.Key) {
	ticketKey, cell, ok := k.shortKeys(t)
	if !ok {
		return wire.Key{}, wire.Key{}
	}
	return cell, derive(ticketKey, forHashes, 0)
}

// CellKey returns the key of the cells that a node's followers record: that of its own master, or
// zero if its encryption is off. Cells under different keys would not show a conflict.
func (k *Keys) CellKey() wire.Key {
	if !k.EncryptsForNodes() || len(k.masters) == 0 {
		return wire.Key{}
	}
	return k.masters[0].cell
}

// shortKeys returns the SipHash keys of a ticket, much faster than [Keys.login].
func (k *Keys) shortKeys(t wire.Ticket) (ticketKey, cell wire.Key, ok bool) {
	if m := k.masterOf(t); m != nil {
		return TicketKey(m.note, t), m.cell, true
	}
	l, ok := k.login(t)
	return l.ticketKey, l.cell, ok
}

func (k *Keys) noteKey(t wire.Ticket) (wire.Key, bool) {
	if k.OfStreams() != nil && t == k.Ticket() {
		return k.note, true
	}
	ticketKey, _, ok := k.shortKeys(t)
	if !ok {
		return wire.Key{}, false
	}
	return NoteKey(ticketKey, k.bootstrap), true
}

func (k *Keys) masterOf(t wire.Ticket) *master {
	if k == nil || t.Random == 0 {
		return nil
	}
	for i := range k.masters {
		if m := &k.masters[i]; m.marked(t) == t {
			return m
		}
	}
	return nil
}

// login returns the keys of a ticket. A node derives them, and a client has them.
func (k *Keys) login(t wire.Ticket) (Login, bool) {
	if m := k.masterOf(t); m != nil {
		return m.login(t), true
	}
	for i := 0; k != nil && i < len(k.logins); i++ {
		if k.logins[i].Ticket == t {
			return k.logins[i], true
		}
	}
	return Login{}, false
}
