package rollout

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// statuses are those of pods. One that ends is still ready for a while.
var statuses = map[string]string{
	"ready":   `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`,
	"ending":  `{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}`,
	"unready": `{"phase":"Running","conditions":[{"type":"Ready","status":"False"},{"type":"PodScheduled","status":"True"}]}`,
	"pending": `{"phase":"Pending","containerStatuses":[{}]}`,
	"partial": `{"phase":"Pending","containerStatuses":[{"containerID":"c"},{}]}`,
}

// server is an API server with the set db.
type server struct {
	pods     string // revision/status of each
	behind   int    // generations that the controller has not observed
	eviction int    // the code of the answer
}

func (s server) start(t *testing.T) *API {
	t.Helper()
	mux, pods := http.NewServeMux(), strings.Fields(s.pods)
	mux.HandleFunc("GET /apis/apps/v1/namespaces/shop/statefulsets/db", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"metadata":{"generation":5},"spec":{"replicas":%d},"status":{"observedGeneration":%d,"updateRevision":"new"}}`, len(pods), 5-s.behind)
	})
	for i, p := range pods {
		revision, status, exists := strings.Cut(p, "/")
		if !exists {
			continue
		}
		path, uid := fmt.Sprint("/api/v1/namespaces/shop/pods/db-", i), fmt.Sprintf(`"uid":"u%d"`, i)
		mux.HandleFunc("GET "+path, func(w http.ResponseWriter, _ *http.Request) {
			deleted := "null"
			if status == "ending" {
				deleted = `"2026-01-01T00:00:00Z"`
			}
			fmt.Fprintf(w, `{"metadata":{%s,"deletionTimestamp":%s,"labels":{"controller-revision-hash":%q}},"status":%s}`, uid, deleted, revision, statuses[status])
		})
		mux.HandleFunc("POST "+path+"/eviction", func(w http.ResponseWriter, r *http.Request) {
			if body, _ := io.ReadAll(r.Body); !strings.Contains(string(body), uid) || r.Header.Get("Authorization") != "Bearer secret" {
				t.Errorf("eviction with %v: %s", r.Header, body)
			}
			w.WriteHeader(cmp.Or(s.eviction, http.StatusCreated))
			fmt.Fprint(w, `{"message":"why"}`)
		})
	}
	web, dir := httptest.NewTLSServer(mux), t.TempDir()
	t.Cleanup(web.Close)
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: web.Certificate().Raw})
	for name, content := range map[string]string{"namespace": "shop", "token": "secret", "ca.crt": string(authority)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	api, err := NewAPI(web.Listener.Addr().String(), dir)
	if err != nil {
		t.Fatal(err)
	}
	return api
}

func TestStep(t *testing.T) {
	for name, c := range map[string]struct {
		server
		want string
	}{
		"the last pod goes first":        {server{pods: "old/ready old/ready old/ready"}, "evicted db-2"},
		"then the next":                  {server{pods: "old/ready old/ready new/ready"}, "evicted db-1"},
		"the end":                        {server{pods: "new/ready new/ready new/ready"}, ""},
		"the end waits for the last":     {server{pods: "new/unready new/ready new/ready"}, "waiting: not ready: db-0"},
		"a stuck pod goes before others": {server{pods: "new/ready old/unready old/ready"}, "evicted db-1"},
		"an earlier pod is down":         {server{pods: "new/pending old/ready old/ready"}, "waiting: not ready: db-0"},
		"a pod is missing":               {server{pods: "missing old/ready old/ready"}, "waiting: not ready: db-0"},
		"a pod ends":                     {server{pods: "old/ending old/ready old/ready"}, "waiting: not ready: db-0"},
		"no pod has started":             {server{pods: "old/pending old/pending new/unready"}, "evicted db-1"},
		"an unready pod may be needed":   {server{pods: "old/ready old/unready new/pending"}, "waiting: not ready: db-1, db-2" + deleteHint("db-1")},
		"a pending pod may have a node":  {server{pods: "old/ready old/partial new/pending"}, "waiting: not ready: db-1, db-2" + deleteHint("db-1")},
		"the revision is stale":          {server{pods: "new/ready", behind: 1}, "waiting: Kubernetes has not processed the change yet"},
		"the budget refuses":             {server{pods: "old/ready", eviction: 429}, "waiting: the disruption budget keeps db-0"},
		"the only pod crashes":           {server{pods: "old/unready", eviction: 429}, "waiting: the disruption budget keeps db-0" + deleteHint("db-0")},
		"the pod has a successor":        {server{pods: "old/ready", eviction: 409}, "waiting: db-0 has changed meanwhile"},
		"the role is missing":            {server{pods: "old/ready", eviction: 403}, "evict db-0: the API server answers with code 403: why"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Step(t.Context(), c.start(t), "db")
			if err != nil {
				got = err.Error()
			}
			if got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}
