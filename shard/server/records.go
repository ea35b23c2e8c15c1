package server

import (
	"slices"
	"time"

	"github.com/anodekv/anode/internal/auth/audit"
	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/gossip"
	"github.com/anodekv/anode/txn/topology"
)

const (
	// recordsEvery is the least time between two questions for user records.
	recordsEvery = 50 * time.Millisecond
	// pageBytes is the size at which a page of records is full.
	pageBytes = 4 << 10
)

// recordsReader reads the user records of other nodes, page by page, so that a node serves logins
// even if it has no replicas, or they are recovering. It asks one node each second, and sooner when
// it meets a credential that it does not know.
type recordsReader struct {
	missed  bool // a credential was unknown since the last question
	askedAt time.Time
	next    int // counts the questions, so that the nodes take turns
	// after is the last ID that was read. reading is the digest of the table that all pages so far
	// are from, or 0. read is that of the last table that was read to its end.
	after         wire.CredentialID
	reading, read uint64
}

// askRecords asks the next node that runs and has replicas, if it is time.
func (d *discovery) askRecords(now time.Time) {
	r, since := &d.records, now.Sub(d.records.askedAt)
	if d.mode == wire.EncryptionOff || since < recordsEvery || !r.missed && since < comparedEvery {
		return
	}
	r.askedAt, r.missed = now, false
	peers := d.entries.peers()
	for range peers {
		r.next++
		if p := &peers[r.next%len(peers)]; p.Informs && p.Missed <= 1 && len(d.entries.view().Topology.ReplicasOn(p.Name)) > 0 {
			d.askPage(p.Addr)
			return
		}
	}
}

func (d *discovery) askPage(to wire.Addr) {
	d.putRecords(to, wire.Header{Kind: wire.KindRecords, Op: wire.Op(d.records.after), View: wire.View(d.records.read)}, nil)
}

func (d *discovery) putRecords(to wire.Addr, h wire.Header, body []byte) {
	h.Cluster, h.Chosen = d.cluster, wire.Op(d.entries.standing().Number)
	_ = d.out.Put(to, &wire.Frame{Header: h, Body: body}, d.keys.Replica) // the question is retransmitted
}

// exchangeRecords takes a question or an answer. Records have secrets, so a node that would send
// them in plaintext does not answer.
func (d *discovery) exchangeRecords(from wire.Addr, f *wire.Frame) {
	known := slices.ContainsFunc(d.entries.peers(), func(p gossip.Peer) bool { return p.Addr == from })
	if !known || d.mode == wire.EncryptionOff || uint64(f.Chosen) != d.entries.standing().Number {
		return
	}
	switch table := d.node.users.Table(); {
	case f.Kind == wire.KindRecordsReply:
		d.takePage(from, f)
	case uint64(f.View) != table.Digest():
		var page []perm.Encoded
		size := 0
		for r := range table.After(wire.CredentialID(f.Op)) {
			if page, size = append(page, r.Encoded()), size+len(r.Append(nil)); size >= pageBytes {
				break
			}
		}
		d.putRecords(from, wire.Header{Kind: wire.KindRecordsReply, Op: f.Op, View: wire.View(table.Digest())}, wire.AppendValue(nil, &recordsPage{page}))
	}
}

// recordsPage is the body of a [wire.KindRecordsReply].
type recordsPage struct{ Records []perm.Encoded }

func (d *discovery) takePage(from wire.Addr, f *wire.Frame) {
	r, digest := &d.records, uint64(f.View)
	var page recordsPage
	if wire.CredentialID(f.Op) != r.after || wire.DecodeValue(f.Body, &page) != nil {
		return
	}
	if r.after == 0 {
		r.reading = digest
	} else if r.reading != digest {
		r.reading = 0
	}
	var records []perm.Record
	for i := range page.Records {
		records = append(records, page.Records[i].Record())
	}
	switch d.node.users.Merge(records...); {
	case digest == d.node.users.Table().Digest():
		r.after, r.read = 0, digest
	case len(records) == 0:
		r.after, r.read = 0, r.reading
	default:
		r.after = records[len(records)-1].ID
		d.askPage(from)
	}
}

// auditEvent logs what the leader of a shard has reported.
func (n *Node) auditEvent(id topology.ID, e *perm.Event) {
	who := audit.Who{User: e.User, ID: e.ID}
	if e.From.IsValid() {
		who.Addr = e.From
	}
	if e.Changed != nil {
		n.audit.UserChanged(who, e.Changed, "shard", uint32(id))
	} else {
		n.audit.Denied(who, e.Request.String(), e.Key)
	}
}
