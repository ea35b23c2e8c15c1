package config

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/anodekv/anode/internal/adminsock"
	"github.com/anodekv/anode/internal/parse"
	"github.com/anodekv/anode/shard/admin"
)

// AdminOff means that there is no admin endpoint. An empty string in the file means the same.
const AdminOff = "off"

func (f *File) hasAdmin() bool { return f.Admin != "" && f.Admin != AdminOff }

func (f *File) checkAdmin(m *mistakes) {
	if !f.hasAdmin() {
		if f.AdminPprof {
			m.add("admin-pprof needs the admin endpoint: set admin to an address")
		}
		return
	}
	if a, err := parse.HostPort(string(f.Admin), "http"); err != nil || a.Port == 0 {
		m.add("admin is %q: write host:port, as in %s, or %s%s", f.Admin, admin.DefaultAddr, AdminOff, cause(err))
	}
}

// cause returns why an address cannot be read, to follow the advice to write host:port.
func cause(err error) string {
	if err == nil || errors.Is(err, parse.ErrNoPort) {
		return ""
	}
	return "; " + err.Error()
}

func (f *File) admin() admin.Config {
	if !f.hasAdmin() {
		return admin.Config{}
	}
	a, _ := parse.HostPort(string(f.Admin), "http") // checkAdmin reports the error
	return admin.Config{Addr: a.String(), Pprof: f.AdminPprof}
}

// LoadAdmin returns the admin addresses that a command calls. The flag overrides ANODE_ADMIN, which
// overrides the file, if path is not empty.
func LoadAdmin(path string, flag []string) ([]string, error) {
	if len(flag) > 0 {
		return AdminAddresses(flag)
	}
	s, err := newSource(path, nil, clientKeys())
	if err != nil {
		return nil, err
	}
	written := listener(admin.DefaultAddr)
	s.read("admin", &written)
	addrs, err := AdminAddresses(parse.List(string(written)))
	if written == AdminOff || written == "" {
		err = errors.New("admin is off: set --admin to the address of another node")
	}
	s.join(err)
	return addrs, inFile(path, s.err())
}

// AdminAddresses reads the addresses of admin endpoints, which may be URLs. The path of a socket
// for commands, or of its directory, becomes an absolute path.
func AdminAddresses(written []string) (addrs []string, err error) {
	for _, text := range written {
		if strings.HasPrefix(text, "/") || strings.HasPrefix(text, "./") || strings.HasSuffix(text, adminsock.Name) {
			if info, err := os.Stat(text); err == nil && info.IsDir() {
				text = filepath.Join(text, adminsock.Name)
			}
			if text, err = filepath.Abs(text); err != nil {
				return nil, err
			}
			addrs = append(addrs, text)
			continue
		}
		a, err := parse.HostPort(text, "http")
		if err != nil {
			return nil, fmt.Errorf("admin address %q: must be host:port, such as %s%s", text, admin.DefaultAddr, cause(err))
		}
		addrs = append(addrs, a.String())
	}
	if len(addrs) == 0 {
		return nil, fmt.Errorf("no admin address: write host:port, such as %s", admin.DefaultAddr)
	}
	return addrs, nil
}
