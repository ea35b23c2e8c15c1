package config

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/viper"

	"github.com/anodekv/anode/internal/access"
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
	// RedisPassword is that of the key file. It may be empty.
	RedisPassword string
	// Timeout is the time limit of the command.
	Timeout time.Duration
	// Transport is auto, udp or tcp. Empty means auto.
	Transport string
	// ReservedKeys is set by the commands that need such keys.
	ReservedKeys bool
}

// clientFile is the part of a file that clients use. The file can be that of a node.
type clientFile struct {
	Servers   []string      `mapstructure:"servers"`
	KeyFile   string        `mapstructure:"key-file"`
	Timeout   time.Duration `mapstructure:"timeout"`
	Transport string        `mapstructure:"transport"`
	Nodes     []Node        `mapstructure:"nodes"`
}

// LoadClient returns how to connect to a cluster. Flags override the variables ANODE_SERVERS,
// ANODE_KEY_FILE, ANODE_TIMEOUT and ANODE_TRANSPORT, and these override the file, if path is not
// empty. If the file is that of a node, its nodes are the servers. All mistakes are reported at
// once.
func LoadClient(path string, flags map[string]string) (Client, error) {
	v := newViper(map[string]any{"servers": nil, "key-file": "", "timeout": DefaultTimeout, "transport": "", "nodes": nil})
	where := ""
	if path != "" {
		where = "config " + path + ": "
		v.SetConfigFile(path)
		if err := v.ReadInConfig(); err != nil {
			return Client{}, fmt.Errorf("config %s: %w", path, err)
		}
	}
	for key, value := range flags {
		v.Set(key, value)
	}
	if list, ok := v.Get("servers").(string); ok {
		v.Set("servers", access.SplitServers(list))
	}
	var f clientFile
	if err := decode(v, clientKeys(), &f); err != nil {
		return Client{}, fmt.Errorf("%s%w", where, err)
	}
	c, err := f.client()
	if err != nil {
		return Client{}, fmt.Errorf("%s%w", where, err)
	}
	return c, nil
}

// clientKeys returns the keys that the file of a client may have. Those of a node are allowed and
// ignored.
func clientKeys() []string {
	known := append(slices.Collect(maps.Keys(defaults())), "servers", "timeout", "transport")
	slices.Sort(known)
	return known
}

// newViper returns a viper with some defaults. The environment overrides them and the file.
func newViper(defaults map[string]any) *viper.Viper {
	v := viper.New()
	v.SetConfigType("yaml")
	v.SetEnvPrefix("anode")
	v.SetEnvKeyReplacer(strings.NewReplacer("-", "_"))
	for key, value := range defaults {
		v.SetDefault(key, value)
	}
	v.AutomaticEnv()
	return v
}

// ReadKeys sets the keys and the password from a key file.
func (c *Client) ReadKeys(path string) error {
	keys, err := access.ReadKeys(path)
	if err != nil {
		return err
	}
	c.Key, c.AlsoKey = keys.OfClients()
	c.RedisPassword = keys.RedisPassword
	return nil
}

func (f *clientFile) client() (Client, error) {
	var m mistakes
	c := Client{Servers: f.Servers, Timeout: f.Timeout, Transport: f.Transport}
	if len(c.Servers) == 0 {
		for _, n := range f.Nodes {
			c.Servers = append(c.Servers, net.JoinHostPort(n.Host, strconv.Itoa(n.Port)))
		}
	}
	if len(c.Servers) == 0 {
		c.Servers = []string{access.DefaultServer}
	}
	m.join(access.CheckServers(c.Servers))
	m.join(access.CheckTransport(f.Transport))
	inside(&m, "timeout", f.Timeout, time.Millisecond, maxTimeout)
	if f.KeyFile != "" {
		m.join(c.ReadKeys(f.KeyFile))
	}
	return c, m.err()
}
