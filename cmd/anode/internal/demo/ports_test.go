package demo

import (
	"strings"
	"testing"
)

func TestAdminAtThePortOfAShard(t *testing.T) {
	l := Listener{Listen: "127.0.0.1:7000", Admin: "127.0.0.1:7070", Nodes: 3, Shards: 23}
	if _, err := l.config(); err == nil || !strings.Contains(err.Error(), "the ports 7000 to 7071") {
		t.Errorf("error %v", err)
	}
}

// The spare ports of the nodes end before the admin ports, and with the last port.
func TestSparePorts(t *testing.T) {
	for _, c := range []struct {
		listen, admin        string
		nodes, shards, ports int
	}{
		{"127.0.0.1:7000", "127.0.0.1:7070", 3, 1, 60},
		{"127.0.0.1:7000", "127.0.0.1:7070", 5, 10, 70},
		{"127.0.0.1:8000", "127.0.0.1:7070", 5, 10, 100},
		{"127.0.0.1:7000", "off", 3, 29, 90},
		{"127.0.0.1:65521", "off", 3, 1, 15},
	} {
		l := Listener{Listen: c.listen, Admin: c.admin, Nodes: c.nodes, Shards: c.shards}
		if cfg, err := l.config(); err != nil || cfg.Ports() != c.ports {
			t.Errorf("%+v: %d ports, %v", c, cfg.Ports(), err)
		}
	}
}
