package txn

import (
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

// The last release knows neither Selection.Exact nor WatchReply.Stall.
func TestWatchMessagesOfTheLastRelease(t *testing.T) {
	var request struct {
		Nonce, Watch uint64
		Select       struct {
			Prefix             []byte
			Reserved, KeysOnly bool
		}
		After Stamp
		Skip  uint32
		Need  Timestamp
	}
	q := WatchRequest{Select: Selection{Prefix: []byte("k"), Exact: true}, Need: 7}
	if err := wire.DecodeValue(WatchRequestBody.Append(nil, &q), &request); err != nil || request.Need != 7 {
		t.Errorf("an old node reads %+v, %v", request, err)
	}
	q = WatchRequest{}
	if err := WatchRequestBody.Decode(wire.AppendValue(nil, &request), &q); err != nil || q.Need != 7 || q.Select.Exact {
		t.Errorf("a new node reads %+v, %v", q, err)
	}
	var reply struct {
		Nonce      uint64
		Generation wire.Generation
		Changes    []Change
		Through    Stamp
		More       bool
	}
	r := WatchReply{More: true, Stall: Refusal{Reason: ReasonLocked, Detail: "why"}}
	if err := wire.DecodeValue(WatchReplyBody.Append(nil, &r), &reply); err != nil || !reply.More {
		t.Errorf("an old client reads %+v, %v", reply, err)
	}
	r = WatchReply{}
	if err := WatchReplyBody.Decode(wire.AppendValue(nil, &reply), &r); err != nil || !r.More || r.Stall.Reason != 0 {
		t.Errorf("a new client reads %+v, %v", r, err)
	}
}
