package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
)

// halfStarted is a node with a lost shard, and another replica that does not answer.
type halfStarted struct{ idle }

func (halfStarted) Losses(context.Context) ([]Loss, error) {
	return []Loss{{Shard: 1, From: "b"}}, errors.New("shard 5 has not started")
}

func TestLossesAreListedBesideAnError(t *testing.T) {
	e := Endpoint{node: halfStarted{}}
	code, answer := e.losses(httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/losses", nil))
	body, err := json.Marshal(answer)
	var refused Error
	var list Losses
	if err := errors.Join(err, json.Unmarshal(body, &refused), json.Unmarshal(body, &list)); err != nil {
		t.Fatal(err)
	}
	if code != http.StatusInternalServerError || refused.Text != "shard 5 has not started" || len(list.Losses) != 1 || list.Losses[0].From != "b" {
		t.Errorf("%d, %s", code, body)
	}
}
