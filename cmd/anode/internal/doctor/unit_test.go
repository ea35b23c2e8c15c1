package doctor

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// The doctor runs with the privileges and the configuration of the service.
func TestExamineUnitKeepsTheRightsOfTheService(t *testing.T) {
	text, err := os.ReadFile("../../../../deploy/anode.service")
	if err != nil {
		t.Fatal(err)
	}
	settings, command := parseUnit(string(text) + "\n# /etc/systemd/system/anode.service.d/mine.conf\n[Service]\nSystemCallFilter=@system-service \\\n  bpf\nRestart=no\n")
	for _, want := range []string{"User=anode", "NoNewPrivileges=yes", "EnvironmentFile=-/etc/anode/anode.env", "SystemCallFilter=@system-service    bpf",
		"AmbientCapabilities=CAP_BPF CAP_NET_ADMIN CAP_PERFMON", "CapabilityBoundingSet=CAP_BPF CAP_NET_ADMIN CAP_PERFMON"} {
		if !slices.Contains(settings, want) {
			t.Errorf("%q is not among %q", want, settings)
		}
	}
	for _, s := range settings {
		for _, other := range []string{"Restart", "Type=", "WantedBy=", "After=", "Exec", "Timeout"} {
			if strings.HasPrefix(s, other) {
				t.Errorf("%q is not about what the service may do", s)
			}
		}
	}
	for command, want := range map[string]string{
		command: "/usr/local/bin/anode doctor --config /etc/anode/anode.yaml",
		"-/opt/anode serve --offload on --config=/a.yaml --node n2": "/opt/anode doctor --config=/a.yaml --node n2",
		"/bin/sleep 1": "",
	} {
		if got := strings.Join(doctorCommand(command), " "); got != want {
			t.Errorf("%s: %q, and not %q", command, got, want)
		}
	}
}

func TestRootIsWarnedWhereverTheUnitIs(t *testing.T) {
	for _, dir := range []string{"etc", "usr/lib"} {
		unit := dir + "/systemd/system/anode.service"
		m := Machine{Root: fstest.MapFS{unit: {}, "proc/thread-self/status": {Data: []byte("Uid:\t0\t0\t0\t0\n")}}}
		if got := m.service(Target{}); len(got) != 1 || got[0].Found != "/"+unit {
			t.Errorf("%s: %+v", unit, got)
		}
		if got := m.service(Target{Service: true}); got != nil {
			t.Errorf("%s, with the rights of the service: %+v", unit, got)
		}
	}
}
