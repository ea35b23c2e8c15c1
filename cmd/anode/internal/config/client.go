package config

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/anodekv/anode/internal/auth/keyfile"
	"github.com/anodekv/anode/internal/parse"
)

const (
	// DefaultTimeout is the time limit of a command.
	DefaultTimeout = 10 * time.Second
	maxTimeout     = 24 * time.Hour
)

// Client is how a command reaches a cluster.
type Client struct {
	// Servers are some nodes of the cluster, as host:port.
	Servers []string
	// Key is the cluster's client key, or nothing for a cluster without keys.
	Key []byte
	// AlsoKey is accepted as well, or nil.
	AlsoKey []byte
	// Keys are all of the key file. Commands that change members need the replica key.
	Keys keyfile.Keys
	// RedisPassword is that of the key file. It may be empty.
	RedisPassword string
	// TLSCert and TLSKey name the files for a Redis server with TLS.
	TLSCert, TLSKey string
	// Timeout is the time limit of the command.
	Timeout time.Duration
	// Transport is auto, udp or tcp. Empty means auto.
	Transport string
	// ReservedKeys is set by the commands that need such keys.
	ReservedKeys bool
	// Warnings name what the user should mend.
	Warnings []string
}

// clientFile is the part of a file that clients use. The file can be that of a node.
type clientFile struct {
	Servers   addresses     `key:"servers"`
	KeyFile   filePath      `key:"key-file"`
	Timeout   time.Duration `key:"timeout"`
	Transport keyword       `key:"transport"`
	Nodes     []Node        `key:"nodes"`
	Join      addresses     `key:"join"`
	Address   listener      `key:"address"`
	TLSCert   filePath      `key:"tls-cert"`
	TLSKey    filePath      `key:"tls-key"`
	node      nodeHints
}

// nodeHints are settings of a node that only help a client to find more servers. Their mistakes do
// not count, because the client works without them.
type nodeHints struct {
	DataDir dataPath `key:"data-dir"`
	Cluster uint64   `key:"cluster"`
}

// LoadClient returns how to connect to a cluster. Flags override the variables ANODE_SERVERS,
// ANODE_KEY_FILE, ANODE_TIMEOUT and ANODE_TRANSPORT, and these override the file, if path is not
// empty. If the file is that of a node, its nodes, address and join are the servers, and
// so are the nodes that its data directory knows. All mistakes are reported at once.
func LoadClient(path string, flags map[string]string) (Client, error) {
	s, err := newSource(path, flags, clientKeys())
	if err != nil {
		return Client{}, err
	}
	f := clientFile{Timeout: DefaultTimeout}
	s.decode(&f)
	(&source{file: s.file, layers: s.layers}).decode(&f.node)
	s.checkVariables([]string{"servers", "key-file", "timeout", "transport", "tls-cert", "tls-key"})
	if s.err() != nil {
		return Client{}, inFile(path, s.err())
	}
	c, err := f.client()
	if err != nil {
		return Client{}, inFile(path, err)
	}
	c.Warnings = s.warnings
	return c, nil
}

// inFile adds the name of the file to an error, if there are both.
func inFile(path string, err error) error {
	if path == "" || err == nil {
		return err
	}
	return fmt.Errorf("config %s: %w", path, err)
}

// clientKeys returns the keys that the file of a client may have. Those of a node are allowed and
// ignored.
func clientKeys() []string {
	known := append(settingKeys(), "servers", "timeout", "transport")
	slices.Sort(known)
	return known
}

// ReadKeys sets the keys and the password from a key file.
func (c *Client) ReadKeys(path string) error {
	keys, err := keyfile.ReadKeys(path)
	if err != nil {
		return err
	}
	c.Key, c.AlsoKey = keys.OfClients()
	c.Keys, c.RedisPassword = keys, keys.RedisPassword
	return nil
}

// addStored adds the nodes that the data directory knows, if it can be read. Those in the file may
// be down or gone.
func (f *nodeHints) addStored(servers []string) []string {
	file, found := readStored(string(f.DataDir))
	if !found || len(servers) == 0 || f.Cluster != 0 && f.Cluster != file.Metadata.Cluster {
		return servers
	}
	for _, n := range file.Metadata.Nodes {
		if server := net.JoinHostPort(n.Host, strconv.Itoa(int(n.Port))); !n.Removed && !n.Displaced && !slices.Contains(servers, server) {
			servers = append(servers, server)
		}
	}
	return servers
}

func (f *clientFile) client() (Client, error) {
	var m mistakes
	c := Client{Servers: f.Servers, Timeout: f.Timeout, Transport: string(f.Transport), TLSCert: string(f.TLSCert), TLSKey: string(f.TLSKey)}
	if len(c.Servers) == 0 {
		// One node with a host that can be read is enough.
		nodes := slices.DeleteFunc(slices.Clone(f.Nodes), func(n Node) bool {
			_, err := parse.Host(n.Host)
			return err != nil
		})
		if len(nodes) == 0 {
			nodes = f.Nodes
		}
		for _, n := range nodes {
			c.Servers = append(c.Servers, net.JoinHostPort(n.Host, strconv.Itoa(n.Port)))
		}
		if f.Address != "" {
			c.Servers = append(c.Servers, string(f.Address))
		}
		c.Servers = append(c.Servers, f.Join...)
		c.Servers = f.node.addStored(c.Servers)
	}
	if len(c.Servers) == 0 {
		c.Servers = []string{keyfile.DefaultServer}
	}
	m.join(keyfile.CheckServers(c.Servers))
	m.join(keyfile.CheckTransport(c.Transport))
	inside(&m, "timeout", f.Timeout, time.Millisecond, maxTimeout)
	if f.KeyFile != "" {
		m.join(c.ReadKeys(string(f.KeyFile)))
	}
	return c, m.err()
}
