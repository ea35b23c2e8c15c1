package config

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/shard/admin"
)

func TestAdmin(t *testing.T) {
	for file, want := range map[string]admin.Config{
		"":                      {Addr: "127.0.0.1:7070"},
		"admin: 10.0.0.1:80\n":  {Addr: "10.0.0.1:80"},
		"admin: '[::1]:7071'\n": {Addr: "[::1]:7071"},
		"admin: ''\n":           {},
		"admin: off\n":          {},
		"admin-pprof: true\n":   {Addr: "127.0.0.1:7070", Pprof: true},
		"admin-pprof: false\n":  {Addr: "127.0.0.1:7070"},
	} {
		c, err := load(t, good+file)
		if err != nil || c.Admin != want {
			t.Errorf("%q: %+v, %v", file, c.Admin, err)
		}
	}
	t.Setenv("ANODE_ADMIN", "127.0.0.1:9999")
	t.Setenv("ANODE_ADMIN_PPROF", "true")
	if c, err := load(t, good); err != nil || c.Admin != (admin.Config{Addr: "127.0.0.1:9999", Pprof: true}) {
		t.Errorf("%+v, %v", c.Admin, err)
	}
	t.Setenv("ANODE_ADMIN", "off")
	t.Setenv("ANODE_ADMIN_PPROF", "false")
	if c, err := load(t, good); err != nil || c.Admin != (admin.Config{}) {
		t.Errorf("%+v, %v", c.Admin, err)
	}
}

// Flags go before the environment, that before the file, that before the default.
func TestAdminLayers(t *testing.T) {
	file := write(t, "anode.yaml", good+"admin: 10.0.0.1:7070\n")
	for _, c := range []struct {
		path, env string
		flag      []string
		want      string
	}{
		{"", "", nil, admin.DefaultAddr},
		{file, "", nil, "10.0.0.1:7070"},
		{write(t, "client.yaml", "servers: [a:1]\n"), "", nil, admin.DefaultAddr},
		{file, "h:1, h:2", nil, "h:1 h:2"},
		{file, "h:1", []string{"i:1", "i:2"}, "i:1 i:2"},
	} {
		t.Setenv("ANODE_ADMIN", c.env)
		if got, err := LoadAdmin(c.path, c.flag); err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
	}
	t.Setenv("ANODE_ADMIN", "")
	for content, want := range map[string]string{
		good + "admin: off\n": "admin is off: set --admin",
		"adnim: h:1\n":        `unknown key "adnim": do you mean "admin"?`,
		"admin: true\n":       `admin address "true": must be host:port`,
	} {
		if got, err := LoadAdmin(write(t, "anode.yaml", content), nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %q, %v", content, got, err)
		}
	}
}

func TestAdminAsAPath(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	socket := filepath.Join(dir, "admin.sock")
	for path, want := range map[string]string{
		socket: socket, dir: socket, "./": socket, "admin.sock": socket,
		"./other": filepath.Join(dir, "other"),
	} {
		if got, err := LoadAdmin("", []string{path}); err != nil || len(got) != 1 || got[0] != want {
			t.Errorf("%s: %q, %v", path, got, err)
		}
	}
}
