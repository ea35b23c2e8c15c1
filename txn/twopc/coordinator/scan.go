package coordinator

import (
	"github.com/anodekv/anode/paxos/wire"
	"github.com/anodekv/anode/txn"
	"github.com/anodekv/anode/txn/route"
)

// Page requests one page of a scan from one group. The coordinator sets the nonce.
type Page struct {
	Group wire.GroupID
	// Replica is the replica whose copy is read, if Copy is set. Otherwise the leader answers.
	Replica wire.ReplicaID
	txn.ScanRequest
}

// Scan requests pages, at most one from each group. The completion contains them in the same order.
// All groups hold keys of every range. So the caller asks all of them, merges the pages, and
// requests the next page of a group when it has reached the end of the last one.
func (c *Coordinator) Scan(now wire.Time, token uint64, pages []Page) {
	defer c.check()
	if !c.admit(token, c.limitFor(false).callers) {
		return
	}
	rd := &read{token: token}
	rd.pages = make([]txn.ScanReply, len(pages))
	for i := range pages {
		req := c.addRequest(rd, wire.KindScan, pages[i].Group)
		if pages[i].Copy {
			req.Group = route.OnlyReplica(Target{Group: pages[i].Group, Replica: pages[i].Replica})
		}
		body := pages[i].ScanRequest
		body.Nonce = req.nonce
		req.Body = txn.ScanRequestBody.Append(req.Body, &body)
		req.slots = append(req.slots, i)
	}
	c.sendRead(now, rd, ResultValues)
}

func (c *Coordinator) onPage(now wire.Time, from Target, body []byte) {
	var r txn.ScanReply
	if txn.ScanReplyBody.Decode(body, &r) != nil {
		c.ignore(IgnoredMalformed)
		return
	}
	if req := c.requestOf(wire.KindScan, r.Nonce, from); req != nil {
		req.read.pages[req.slots[0]] = r
		c.answered(now, req, from, ResultValues)
	}
}
