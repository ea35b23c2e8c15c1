package admin

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/anodekv/anode/shard/offload"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// OffloadRequest is the body of POST /offload.
type OffloadRequest struct {
	// Shard limits the request to one shard. Without it, all replicas of the node are meant.
	Shard *topology.ID `json:"shard,omitempty"`
	// Offloads is what is to be offloaded from now on: all, none, or some of ack, broadcast and
	// quorum with commas between them.
	Offloads string `json:"offloads"`
	// Off: switch these offloads off, and leave the other offloads as they are.
	Off bool `json:"off,omitempty"`
}

// OffloadReply is the answer to it.
type OffloadReply struct {
	Node     string           `json:"node"`
	Offload  offload.State    `json:"offload"`
	Replicas []OffloadOutcome `json:"replicas"`
}

// OffloadOutcome describes one replica in an [OffloadReply].
type OffloadOutcome struct {
	Shard   topology.ID `json:"shard"`
	Replica uint16      `json:"replica"`
	offload.ReplicaState
}

// switchOffloads switches offloads on or off.
func (e *Endpoint) switchOffloads(r *http.Request) (int, any) {
	var q OffloadRequest
	if code, err := readCommand(r, &q, "anode offload", `{"offloads":"all"}, or {"shard":N,"offloads":"all"} for one shard`); err != nil {
		return code, complain("%v", err)
	}
	wanted, err := replica.ParseOffloads(q.Offloads)
	if err != nil {
		return http.StatusBadRequest, complain("offloads: %v", err)
	}
	set := e.node.SetOffloads
	if q.Off {
		set = e.node.DropOffloads
	}
	if err := set(r.Context(), q.Shard, wanted); err != nil {
		code := errorCode(err)
		if errors.Is(err, offload.ErrOff) {
			code = http.StatusConflict
		}
		if code == http.StatusGatewayTimeout {
			err = fmt.Errorf("%w: the replica has not answered; the status shows its offloads", err)
		}
		return code, complain("%v", err)
	}
	s := e.describe(r)
	out := OffloadReply{Node: s.Node, Offload: s.Offload, Replicas: []OffloadOutcome{}}
	for i := range s.Replicas {
		if one := &s.Replicas[i]; one.Error == "" && (q.Shard == nil || one.Shard == *q.Shard) {
			out.Replicas = append(out.Replicas, OffloadOutcome{one.Shard, one.Replica, one.Offload})
		}
	}
	return http.StatusOK, out
}
