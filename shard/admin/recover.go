package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"

	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
	"github.com/anodekv/anode/txn/topology"
)

// RecoverRequest is the body of POST /recover. It cannot be undone.
type RecoverRequest struct {
	Shard *topology.ID `json:"shard"`
	// AcceptDataLoss must be true: what goes beyond the copy that is left is given up.
	AcceptDataLoss bool `json:"accept_data_loss"`
	// From is the node whose copy is to be used, as in GET /losses, or empty for no copy. If it is
	// absent, the best copy is used.
	From *string `json:"from,omitempty"`
}

// Losses is the answer of /losses: the lost shards of the node, and what is left of them.
type Losses struct {
	Losses []Loss `json:"losses"`
}

// losses fails if a replica does not answer. Even then it lists what the others have said, so that
// their shards can be recovered.
func (e *Endpoint) losses(r *http.Request) (int, any) {
	all, err := e.node.Losses(r.Context())
	list := Losses{append([]Loss{}, all...)}
	if err != nil {
		return errorCode(err), struct {
			Error
			Losses
		}{complain("%v", err), list}
	}
	return http.StatusOK, list
}

// decide accepts the loss of a shard. The shard then serves again by itself. The answer is a
// [Loss].
func (e *Endpoint) decide(r *http.Request) (int, any) {
	const expected = `{"shard":N,"accept_data_loss":true}`
	var q RecoverRequest
	switch code, err := readCommand(r, &q, "anode recover", expected); {
	case err != nil:
		return code, complain("%v", err)
	case q.Shard == nil:
		return http.StatusBadRequest, complain("expected %s", expected)
	case !q.AcceptDataLoss:
		return http.StatusBadRequest, complain("accept_data_loss is not true: the request discards for good all data that the remaining copy does not have; GET /losses describes that copy")
	}
	loss, err := e.node.AcceptLoss(r.Context(), *q.Shard, q.From)
	if err != nil {
		e.log.Warn("a data loss was not accepted", "shard", uint32(*q.Shard), "client", r.RemoteAddr, "error", err)
		code := errorCode(err)
		if code == http.StatusGatewayTimeout {
			err = fmt.Errorf("%w: the replica has not answered; the status shows whether the shard is still lost", err)
		}
		return code, complain("%v", err)
	}
	return http.StatusOK, loss
}

// readCommand reads a command, and rejects those from browsers. A page in a browser on this machine
// can reach loopback, too. But a browser sends the origin of the page, and does not send JSON to
// other sites without asking them first.
func readCommand(r *http.Request, q any, command, expected string) (code int, err error) {
	if r.Header.Get("Origin") != "" || r.Header.Get("Sec-Fetch-Site") != "" {
		return http.StatusForbidden, fmt.Errorf("requests from browsers are rejected: use `%s`", command)
	}
	if t, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || t != "application/json" {
		return http.StatusUnsupportedMediaType, fmt.Errorf("send application/json, or use `%s`", command)
	}
	body, err := io.ReadAll(r.Body)
	if tooLong := new(http.MaxBytesError); errors.As(err, &tooLong) {
		return http.StatusRequestEntityTooLarge, err
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	if err != nil || d.Decode(q) != nil || d.Decode(&struct{}{}) != io.EOF {
		return http.StatusBadRequest, fmt.Errorf("expected %s", expected)
	}
	return 0, nil
}

func errorCode(err error) int {
	switch {
	case errors.Is(err, paxos.ErrNotLost):
		return http.StatusConflict
	case errors.Is(err, ErrNotHere):
		return http.StatusNotFound
	case errors.Is(err, context.DeadlineExceeded):
		return http.StatusGatewayTimeout
	case errors.Is(err, replica.ErrStopped), errors.Is(err, context.Canceled):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}
