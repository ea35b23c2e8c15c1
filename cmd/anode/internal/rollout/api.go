package rollout

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"time"

	"github.com/anodekv/anode/internal/parse"
)

const requestTime = 15 * time.Second

// API is a client of the API server of Kubernetes, for one namespace.
type API struct {
	addr, account, namespace string
	client                   http.Client
}

// NewAPI returns a client of the server at host:port. account is a directory with the files of a
// service account: ca.crt, namespace and token.
func NewAPI(addr, account string) (*API, error) {
	namespace, err := parse.ReadFile(filepath.Join(account, "namespace"), parse.SmallFile)
	if err != nil {
		return nil, err
	}
	authority, err := parse.ReadFile(filepath.Join(account, "ca.crt"), parse.SmallFile)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(authority) {
		return nil, fmt.Errorf("ca.crt in %s has no certificate", account)
	}
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	return &API{addr, account, string(namespace), http.Client{Transport: transport, Timeout: requestTime}}, nil
}

// pods returns the pods of a set by their ordinals. Until the controller has observed the last
// change of the set, it is not known which are outdated.
func (a *API) pods(ctx context.Context, name string) (pods []pod, observed bool, err error) {
	var set struct {
		Metadata struct{ Generation int64 }
		Spec     struct{ Replicas int }
		Status   struct {
			ObservedGeneration int64
			UpdateRevision     string
		}
	}
	err = a.call(ctx, http.MethodGet, "apis/apps/v1", "statefulsets/"+name, nil, &set)
	if err != nil || set.Status.ObservedGeneration < set.Metadata.Generation {
		return nil, false, err
	}
	pods = make([]pod, set.Spec.Replicas)
	for i := range pods {
		if pods[i], err = a.pod(ctx, fmt.Sprintf("%s-%d", name, i), set.Status.UpdateRevision); err != nil {
			return nil, false, err
		}
	}
	return pods, true, nil
}

func (a *API) pod(ctx context.Context, name, revision string) (pod, error) {
	var got struct {
		Metadata struct {
			UID, DeletionTimestamp string
			Labels                 map[string]string
		}
		Status struct {
			Phase             string
			Conditions        []struct{ Type, Status string }
			ContainerStatuses []struct{ ContainerID string }
		}
	}
	err := a.call(ctx, http.MethodGet, "api/v1", "pods/"+name, nil, &got)
	if hasCode(err, http.StatusNotFound) || got.Metadata.DeletionTimestamp != "" {
		return pod{name: name}, nil
	}
	p := pod{
		name: name, uid: got.Metadata.UID,
		outdated:  got.Metadata.Labels["controller-revision-hash"] != revision,
		unstarted: got.Status.Phase == "Pending",
	}
	for _, c := range got.Status.ContainerStatuses {
		p.unstarted = p.unstarted && c.ContainerID == ""
	}
	for _, c := range got.Status.Conditions {
		p.ready = p.ready || c.Type == "Ready" && c.Status == "True"
	}
	return p, err
}

// evict deletes a pod if the disruption budget allows it, which counts evictions by others, too.
// The precondition spares a successor of the same name.
func (a *API) evict(ctx context.Context, p *pod) error {
	const eviction = `{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":%q},"deleteOptions":{"preconditions":{"uid":%q}}}`
	return a.call(ctx, http.MethodPost, "api/v1", "pods/"+p.name+"/eviction", fmt.Appendf(nil, eviction, p.name, p.uid), new(struct{}))
}

// statusError is a refusal by the server.
type statusError struct {
	code    int
	Message string `json:"message"`
}

func (e *statusError) Error() string {
	return fmt.Sprintf("the API server answers with code %d: %s", e.code, e.Message)
}

func (a *API) call(ctx context.Context, method, group, resource string, body []byte, result any) error {
	token, err := parse.ReadFile(filepath.Join(a.account, "token"), parse.SmallFile) // the kubelet renews it
	if err != nil {
		return err
	}
	url := fmt.Sprintf("https://%s/%s/namespaces/%s/%s", a.addr, group, a.namespace, resource)
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+string(token))
	req.Header.Set("Content-Type", "application/json")
	resp, err := a.client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode >= http.StatusMultipleChoices {
		refusal := &statusError{resp.StatusCode, http.StatusText(resp.StatusCode)}
		_ = json.NewDecoder(io.LimitReader(resp.Body, maxAnswerBytes)).Decode(refusal) // a proxy may send no JSON
		return refusal
	}
	return json.NewDecoder(io.LimitReader(resp.Body, maxAnswerBytes)).Decode(result)
}

// maxAnswerBytes is more than any object of Kubernetes takes.
const maxAnswerBytes = 16 << 20
