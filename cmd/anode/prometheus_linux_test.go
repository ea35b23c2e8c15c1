package main_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// Two dead nodes of three raise an alert, and a change of leader does not: see the tests in the
// file.
func TestAlerts(t *testing.T) {
	t.Parallel()
	promtool := installed(t, "promtool")
	for _, args := range [][]string{{"check", "rules", "alerts.yaml"}, {"test", "rules", "alerts_test.yaml"}} {
		cmd := exec.CommandContext(t.Context(), promtool, args...)
		cmd.Dir = "../../deploy"
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
}

// prometheus is a Prometheus that scrapes a cluster and evaluates the alerts of deploy.
type prometheus struct {
	t    *testing.T
	addr string
}

func startPrometheus(p *processes) *prometheus {
	p.t.Helper()
	path := installed(p.t, "prometheus")
	alerts, err := filepath.Abs("../../deploy/alerts.yaml")
	if err != nil {
		p.t.Fatal(err)
	}
	p.write("prometheus.yml", fmt.Sprintf("global: {scrape_interval: 1s, evaluation_interval: 1s}\nrule_files: [%s]\n"+
		"scrape_configs:\n  - job_name: anode\n    static_configs: [{targets: ['%s', '%s', '%s']}]\n", alerts, p.admin(0), p.admin(1), p.admin(2)))
	addr := p.host + ":9090"
	cmd := exec.CommandContext(p.t.Context(), path,
		"--config.file="+filepath.Join(p.dir, "prometheus.yml"),
		"--storage.tsdb.path="+filepath.Join(p.dir, "prometheus"), "--web.listen-address="+addr,
		"--log.level=warn")
	cmd.Stdout, cmd.Stderr = os.Stderr, os.Stderr
	if err := cmd.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
	return &prometheus{p.t, addr}
}

// get decodes the data of an answer, or returns false.
func (p *prometheus) get(path string, query url.Values, data any) bool {
	r, err := http.Get("http://" + p.addr + "/api/v1/" + path + "?" + query.Encode())
	if err != nil {
		return false
	}
	defer r.Body.Close()
	answer := struct {
		Status, Error string
		Data          any
	}{Data: data}
	if err := json.NewDecoder(r.Body).Decode(&answer); err != nil {
		return false // it is starting
	}
	if answer.Error != "" {
		p.t.Fatalf("%s %v: %s", path, query, answer.Error)
	}
	return answer.Status == "success"
}

// await waits until a query has a result.
func (p *prometheus) await(expression string) {
	p.t.Helper()
	for deadline := time.Now().Add(2 * patience); ; time.Sleep(100 * time.Millisecond) {
		var data struct{ Result []any }
		if p.get("query", url.Values{"query": {expression}}, &data) && len(data.Result) > 0 {
			return
		}
		if time.Now().After(deadline) {
			p.t.Fatalf("no result: %s", expression)
		}
	}
}

// expressions returns the queries of the dashboard, as Grafana would send them.
func expressions(t *testing.T) (all []string) {
	t.Helper()
	b, err := os.ReadFile("../../deploy/dashboard.json")
	if err != nil {
		t.Fatal(err)
	}
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	if err := json.Unmarshal(b, &dashboard); err != nil {
		t.Fatal(err)
	}
	variables := strings.NewReplacer("$__rate_interval", "1m", "$__interval", "5s", "$job", "anode", "$namespace", "", "$release", "")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			all = append(all, variables.Replace(target.Expr))
		}
	}
	return all
}

// A real Prometheus scrapes a real cluster. Every panel of the dashboard has data. When two of
// three nodes are killed, it notices that the shards have no leader.
func TestSlowPrometheusWatchesACluster(t *testing.T) {
	t.Parallel()
	installed(t, "prometheus")
	nodes := startProcesses(t)
	nodes.formed()
	nodes.must("put", "k", "v")
	if _, errs, exit := run(t, "backup", "--config", filepath.Join(nodes.dir, "0.yaml"), t.TempDir()); exit != 0 {
		t.Fatal(errs)
	}
	p := startPrometheus(nodes)
	p.await("sum(up) == 3")
	for _, expression := range expressions(t) {
		p.await(expression)
	}
	var data struct {
		Groups []struct {
			Rules []struct{ Name, LastError string }
		}
	}
	if !p.get("rules", nil, &data) || len(data.Groups) != 1 || len(data.Groups[0].Rules) < 8 {
		t.Fatalf("%+v", data)
	}
	for _, rule := range data.Groups[0].Rules {
		if rule.LastError != "" {
			t.Errorf("%s: %s", rule.Name, rule.LastError)
		}
	}
	p.await(`absent(ALERTS{alertname="AnodeNoLeader"})`)
	for _, n := range nodes.nodes[:2] {
		succeeds(t, n.Signal(syscall.SIGKILL))
	}
	p.await(`ALERTS{alertname="AnodeNoLeader", shard="0"}`)
	p.await(`ALERTS{alertname="AnodeFailure", cause="no_quorum"}`)
}
