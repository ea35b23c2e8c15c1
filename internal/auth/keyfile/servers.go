package keyfile

import (
	"errors"
	"fmt"

	"github.com/anodekv/anode/internal/parse"
)

const (
	// DefaultServer is where to look for a cluster if nothing else is said.
	DefaultServer = "127.0.0.1:7000"
	// ServersVariable is the environment variable with the addresses of servers.
	ServersVariable = "ANODE_SERVERS"
	// KeyFileVariable is the environment variable with the path of the key file.
	KeyFileVariable = "ANODE_KEY_FILE"
)

// ErrBadServer means that the address of a server has another form than host:port.
var ErrBadServer = errors.New("write host:port, as in " + DefaultServer)

// SplitServer splits the address of a server. If it cannot, the error wraps [ErrBadServer].
func SplitServer(server string) (host string, port uint16, err error) {
	a, err := parse.HostPort(server, "")
	switch {
	case errors.Is(err, parse.ErrNoPort), err == nil && a.Host == "":
		return "", 0, fmt.Errorf("server %q: %w", server, ErrBadServer)
	case err != nil:
		return "", 0, fmt.Errorf("server %q: %w; %w", server, ErrBadServer, err)
	case a.Port == 0:
		return "", 0, fmt.Errorf("server %q: %w; the port is not a number from 1 to 65535", server, ErrBadServer)
	}
	return a.Host, a.Port, nil
}

// CheckServers returns the mistakes in the addresses of servers.
func CheckServers(servers []string) error {
	var mistakes []error
	for _, server := range servers {
		_, _, err := SplitServer(server)
		mistakes = append(mistakes, err)
	}
	return errors.Join(mistakes...)
}
