package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
	"github.com/anodekv/anode/internal/wire/seal"
	"github.com/anodekv/anode/shard/hosting"
	"github.com/anodekv/anode/shard/replica"
)

// Situations of rolling restarts.
const (
	keysChanged    = "change of keys finished"
	modeChanged    = "change of the encryption mode finished"
	pinnedOpened   = "encrypted frame that only the kernel had when the host was killed"
	pinnedEntry    = "entry in the kernel across a change of keys or mode"
	pinnedProposal = "proposal in the kernel across a change of keys or mode"
)

// Roll says what the nodes of a run with access control change by rolling restarts.
type Roll uint8

// The kinds of Roll.
const (
	RollNothing Roll = iota // encryption is required throughout
	RollKeys                // both keys of the key file change, in three steps
	RollUp                  // encryption goes from off to on to required
	RollDown                // and the other way
)

// bootstrap is the bootstrap number in the keys of frames.
const bootstrap = 11

// setting is what a node has in its key file and its configuration.
type setting struct {
	// keys are those for the frames of replicas, which follow from those of the file.
	file, keys wire.Keys
	mode       wire.Encryption
	// secrets are for replicas, and base for the base port. They are nil without access control.
	secrets *seal.Keys
	base    *seal.Cipher
}

// The key files before and after a change of keys.
var (
	firstKeys = wire.Keys{Replica: wire.NewKey([16]byte{1}), Client: wire.NewKey([16]byte{2})}
	nextKeys  = wire.Keys{Replica: wire.NewKey([16]byte{3}), Client: wire.NewKey([16]byte{4})}
)

func (s *setting) proofKey() wire.Key { return s.keys.Replica.Derive("address proofs", 0) }

// credentialOf returns the present credential of a user, or 0 for the user "default".
func (c *cluster) credentialOf(user int) wire.CredentialID {
	if c.access == nil {
		return 0
	}
	return c.access.admin.current[user]
}

// keysOf returns the keys in the configuration of a client.
func (c *cluster) keysOf(id wire.CredentialID) (key, also []byte) {
	first, next := firstKeys.Client.Bytes(), nextKeys.Client.Bytes()
	switch {
	case id != 0:
		return c.access.admin.secrets[id], nil
	case c.plan.Roll == RollKeys:
		return first[:], next[:]
	}
	return first[:], nil
}

// access is the state of a run with encryption and users.
type access struct {
	// settings are the steps of the roll. Each host has the one at step, or the one before.
	settings []*setting
	step     int
	// salts is the source of all salts. It does not begin again when a process does.
	salts *rand.ChaCha8
	// requests reads the requests of clients, at each step of the roll.
	requests *seal.Cipher
	tap      tap
	admin    admin
}

// drawAccess turns access control on, and gives most runs a roll. More runs than otherwise have
// journals and early replies, because only then do entries and proposals outlive their process.
func (p *Plan) drawAccess(seed int64) {
	rolls := []Roll{RollNothing, RollNothing, RollNothing, RollKeys, RollKeys, RollKeys, RollUp, RollDown}
	r := rand.New(rand.NewPCG(uint64(seed), 0x726f6c6c))
	p.Access, p.Roll = true, rolls[r.IntN(len(rolls))]
	if r.IntN(3) == 0 {
		p.Journal, p.Early = true, true
	}
}

// secure gives the hosts their keys. None of them has started.
func (c *cluster) secure() {
	a := &access{salts: rand.NewChaCha8([32]byte(binary.LittleEndian.AppendUint64(make([]byte, 24), c.w.rand.Uint64())))}
	a.tap = tap{c: c, nonces: map[nonce]uint64{}, clear: map[wire.Addr]bool{}, tags: map[readcache.Tag]uint64{}, words: map[uint64]bool{}}
	add := func(keys, also wire.Keys, modes ...wire.Encryption) {
		keys.AcceptOnly = wire.AcceptOnlyKeys{Replica: also.Replica, Client: also.Client}
		for _, mode := range modes {
			secrets := seal.ForNode(keys, mode)
			a.settings = append(a.settings, &setting{keys, keys.Bootstrapped(bootstrap), mode, secrets.Bootstrapped(bootstrap), seal.NewCipher(secrets, a.salts)})
		}
	}
	old, next, none := firstKeys, nextKeys, wire.Keys{}
	add(old, none, wire.EncryptionRequired)
	switch c.plan.Roll {
	case RollKeys:
		add(old, next, wire.EncryptionRequired)
		add(next, old, wire.EncryptionRequired)
		add(next, none, wire.EncryptionRequired)
	case RollUp, RollDown:
		if add(old, none, wire.EncryptionOn, wire.EncryptionOff); c.plan.Roll == RollUp {
			slices.Reverse(a.settings)
		}
	}
	a.requests = seal.NewCipher(a.settings[len(a.settings)/2].secrets, a.salts)
	c.access, c.net.tap = a, a.tap.inspect
	for _, h := range c.hosts {
		c.reconfigure(h)
	}
}

// reconfigure prepares the next process of a host that is down.
func (c *cluster) reconfigure(h *host) {
	h.users = new(hosting.Users)
	if a := c.access; a != nil {
		h.setting = a.settings[a.step]
	}
}

// roll restarts one host after the other with the present step, and then begins the next step. It
// ends with the faults, so a cluster must also converge in the middle of a step.
func (s *simulation) roll() {
	c, a := s.c, s.c.access
	if s.nemesis.over {
		return
	}
	outdated := slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h.setting == a.settings[a.step] })
	switch {
	case len(outdated) > 0:
		h := outdated[s.w.rand.Intn(len(outdated))]
		if h.down {
			c.reconfigure(h)
		} else if !h.paused && s.mayRestart(h) {
			s.restart(h)
		}
	case a.step+1 < len(a.settings):
		a.step++
	case c.plan.Roll == RollKeys:
		c.situations[keysChanged]++
		return
	default:
		c.situations[modeChanged]++
		return
	}
	s.w.after(s.w.between(0, 300*wire.Millisecond), s.roll)
}

// mayRestart reports whether a host can be killed. The ledger knows of no other way to lose a log
// than a power loss.
func (s *simulation) mayRestart(h *host) bool {
	whole := s.ledger == nil || !slices.ContainsFunc(h.hosted, func(r *hosted) bool { return !r.complete() })
	return whole && !h.down && !s.nemesis.over && s.c.mayKill(h)
}

// restart kills a host and starts it again. The process first hangs for a moment, so that its
// kernel has entries and proposals of its own.
func (s *simulation) restart(h *host) {
	h.paused = true
	s.w.after(s.w.between(0, 30*wire.Millisecond), func() {
		if s.mayRestart(h) {
			s.c.kill(h)
			s.w.after(s.w.between(0, 30*wire.Millisecond), func() { s.c.start(h) })
		}
		s.nemesis.resume(h)
	})
}

// mixedKeys reports whether hosts send under different replica keys. A kernel takes only the
// entries under its own.
func (c *cluster) mixedKeys() bool {
	all := running(c.shards...)
	return slices.ContainsFunc(all, func(s *hosted) bool { return s.host.setting.keys.Replica != all[0].host.setting.keys.Replica })
}

// configure puts the keys and the mode of a host into the configuration of a replica.
func (c *cluster) configure(h *host, cfg *replica.Config) {
	cfg.Keys, cfg.ProofKey = h.setting.keys, h.setting.proofKey()
	if c.access != nil {
		cfg.Secrets, cfg.LoginsOnly, cfg.Salts = h.setting.secrets, h.setting.mode == wire.EncryptionRequired, c.access.salts
	} else if h.kernel != nil {
		cfg.Salts = h.kernel.salts
	}
}

// arm puts the keys into the configuration of a kernel's slot.
func (s *setting) arm(c *model.Config) {
	c.Key, c.ClientKey, c.Decrypts = s.keys.Replica, s.keys.Client, s.secrets != nil
	if s.secrets.EncryptsForNodes() {
		c.NoteMaster, c.Bootstrap = s.secrets.NoteMaster(), s.secrets.Bootstrap()
	}
}
