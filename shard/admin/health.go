package admin

import (
	"context"
	"net/http"
	"slices"
)

// Health is the answer of /livez and /readyz: with code 200 if all is well, and with 503 if not.
type Health struct {
	OK bool `json:"ok"`
	// Problems are the reasons, the worst first. If there are only warnings, the status code is
	// 200.
	Problems []Problem `json:"problems,omitempty"`
}

// livez answers whether the loops of all replicas run. Only a restart can help if one does not. But
// with durability: memory a restart costs the node its data, so whatever restarts nodes should wait
// for several failures in a row.
func (e *Endpoint) livez(r *http.Request) (int, any) {
	return answerHealth(slices.DeleteFunc(slices.Clone(e.problems(r)), func(p Problem) bool { return p.Cause != CauseStuck }))
}

// readyz answers whether every replica of the node takes part in its shard, and the shard has a
// leader that serves, on this node or another. Nothing should restart a node because of it. Mostly
// the reason is other nodes, or a recovery that a restart would begin again.
func (e *Endpoint) readyz(r *http.Request) (int, any) {
	return answerHealth(e.problems(r))
}

func answerHealth(all []Problem) (int, any) {
	h := Health{OK: Ready(all), Problems: all}
	if !h.OK {
		return http.StatusServiceUnavailable, h
	}
	return http.StatusOK, h
}

// problems asks the node for its problems, for at most lookTime.
func (e *Endpoint) problems(r *http.Request) []Problem {
	ctx, cancel := context.WithTimeout(r.Context(), LookTime)
	defer cancel()
	return e.node.Problems(ctx)
}

// describe asks the node for its status, for at most lookTime.
func (e *Endpoint) describe(r *http.Request) NodeStatus {
	ctx, cancel := context.WithTimeout(r.Context(), LookTime)
	defer cancel()
	return e.node.Describe(ctx)
}
