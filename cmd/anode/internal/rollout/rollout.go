// Package rollout replaces the outdated pods of a StatefulSet without losing a quorum.
//
// The rolling update of Kubernetes cannot do that. If pods start in parallel, as nodes must, it
// deletes the last outdated pod even while an earlier one is down, and ignores the disruption
// budget. So the chart sets the strategy OnDelete, and a job evicts the pods.
package rollout

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// pod is the state of one ordinal of the set. A pod that is missing or ends has only a name.
type pod struct {
	name, uid string
	outdated  bool
	ready     bool
	// unstarted says that none of its containers has started.
	unstarted bool
}

// next returns the pod to evict, or else what to wait for. At the end it returns neither.
//
// A pod that has started goes only if all others are ready. That holds for an unready one, too: it
// may be in the quorum of some shards, or have the newest writes in its /dev/shm.
func next(pods []pod) (evict *pod, waiting string) {
	var unready, held []string
	for _, p := range pods {
		if !p.ready {
			unready = append(unready, p.name)
		}
		if !p.ready && p.outdated {
			held = append(held, p.name)
		}
	}
	for _, p := range slices.Backward(pods) {
		if p.outdated && (p.unstarted || len(unready) == 0 || len(unready) == 1 && !p.ready) {
			return &p, ""
		}
	}
	if len(unready) == 0 {
		return nil, ""
	}
	return nil, "waiting: not ready: " + strings.Join(unready, ", ") + deleteHint(held...)
}

func deleteHint(names ...string) string {
	if len(names) == 0 {
		return ""
	}
	return "; if the former values keep a pod from running, delete it: " + strings.Join(names, ", ")
}

// Step evicts at most one pod of a set, and returns what it has done or waits for. It returns ""
// when all pods are up to date and ready. It keeps no state, so a job that outlasts its upgrade
// follows a rollback.
func Step(ctx context.Context, api *API, set string) (progress string, err error) {
	pods, observed, err := api.pods(ctx, set)
	if err != nil {
		return "", err
	}
	if !observed {
		return "waiting: Kubernetes has not processed the change yet", nil
	}
	p, waiting := next(pods)
	if p == nil {
		return waiting, nil
	}
	switch err := api.evict(ctx, p); {
	case err == nil:
		return "evicted " + p.name, nil
	case hasCode(err, http.StatusNotFound, http.StatusConflict):
		return "waiting: " + p.name + " has changed meanwhile", nil
	case hasCode(err, http.StatusTooManyRequests):
		waiting = "waiting: the disruption budget keeps " + p.name
		if !p.ready {
			waiting += deleteHint(p.name)
		}
		return waiting, nil
	default:
		return "", fmt.Errorf("evict %s: %w", p.name, err)
	}
}

func hasCode(err error, codes ...int) bool {
	status, ok := errors.AsType[*statusError](err)
	return ok && slices.Contains(codes, status.code)
}
