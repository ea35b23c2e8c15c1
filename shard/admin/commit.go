package admin

import "net/http"

// Values of the key commit in the configuration file. With tapir, the leaders on a node reply early
// to clients, so that commits take one round trip.
const (
	CommitTapir = "tapir"
	CommitLog   = "log"
)

// CommitRequest is the body of POST /commit, and the answer to it.
type CommitRequest struct {
	// Commit is tapir or log.
	Commit string `json:"commit"`
}

// switchCommit switches early replies on or off.
func (e *Endpoint) switchCommit(r *http.Request) (int, any) {
	var q CommitRequest
	if code, err := readCommand(r, &q, "anode commit", `{"commit":"tapir"}`); err != nil {
		return code, complain("%v", err)
	}
	if q.Commit != CommitTapir && q.Commit != CommitLog {
		return http.StatusBadRequest, complain("commit is %.20q: choose %s or %s", q.Commit, CommitTapir, CommitLog)
	}
	e.node.SetFastCommits(q.Commit == CommitTapir)
	return http.StatusOK, q
}
