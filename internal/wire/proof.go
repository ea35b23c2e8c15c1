package wire

import (
	"encoding/binary"
	"time"

	"github.com/dchest/siphash"
)

// proofStep is how often the proof of an address changes. A proof is valid in its own step, the one
// before and the one after. So servers accept each other's proofs if their wall clocks differ by
// less than a step.
const proofStep = int64(2 * time.Minute)

// ProofStep returns the number of the step at a time of the wall clock, for the kernel programs.
func ProofStep(wall int64) int64 { return wall / proofStep }

// AddressProofs makes and checks address proofs. A client sends one with each request
// ([Header].Chosen), and gets a new one with each answer. A client without a valid proof is sent
// only a header with one, a [KindChallenge]. So nobody can make a server send more to somebody
// else's address than he has sent himself.
//
// A proof is a MAC over IP address, port and time. So servers store nothing about clients.
type AddressProofs struct {
	key Key
	// The last proof; the next one is usually for the same address.
	addr Addr
	step int64
	code Op
}

// NewAddressProofs returns proofs under a key. Servers with the same key accept each other's.
func NewAddressProofs(key Key) AddressProofs { return AddressProofs{key: key} }

// For returns the proof of an address at a time of the wall clock, in nanoseconds.
func (p *AddressProofs) For(addr Addr, wall int64) Op {
	if step := ProofStep(wall); addr != p.addr || step != p.step {
		p.addr, p.step, p.code = addr, step, p.key.proof(addr, step)
	}
	return p.code
}

// InStep returns the proof of an address in a step, see [ProofStep].
func (p *AddressProofs) InStep(addr Addr, step int64) Op { return p.key.proof(addr, step) }

// Valid reports whether a proof belongs to the address and is not too old.
func (p *AddressProofs) Valid(addr Addr, wall int64, proof Op) bool {
	if proof == p.For(addr, wall) {
		return true
	}
	return proof == p.key.proof(addr, p.step-1) || proof == p.key.proof(addr, p.step+1)
}

func (k Key) proof(addr Addr, step int64) Op {
	var b [26]byte
	ip := addr.Addr().As16()
	copy(b[:], ip[:])
	if IsTunneled(addr) {
		// Each connection of a client has another port, and proves it by its handshake. The proof
		// holds for all tunnels of the host, and for none of its UDP ports.
		step = ^step
	} else {
		binary.LittleEndian.PutUint16(b[16:], addr.Port())
	}
	binary.LittleEndian.PutUint64(b[18:], uint64(step))
	return Op(siphash.Hash(k.k0, k.k1, b[:]))
}
