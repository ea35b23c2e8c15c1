package config

import (
	"fmt"
	"net"
	"strconv"
)

const (
	// DefaultRedis is where Redis clients look for a server.
	DefaultRedis = "127.0.0.1:6379"
	// RedisOff means that there is no Redis server. An empty string in the file means the same.
	RedisOff = "off"
)

// Redis configures a server for the Redis protocol.
type Redis struct {
	// Listen is its address. It is empty if there is no server.
	Listen string
	Client
}

// CheckRedis returns an error if a Redis server cannot listen at an address. name is that of the
// flag or setting.
func CheckRedis(name, addr, password string) error {
	host, port, err := net.SplitHostPort(addr)
	if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil {
		return fmt.Errorf("%s is %q: write host:port, as in %s", name, addr, DefaultRedis)
	}
	if password == "" && host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return fmt.Errorf("%s is %s, which other hosts can reach: add redis-password to the key file, or listen on 127.0.0.1", name, addr)
	}
	return nil
}

// redis returns the Redis server of a node.
func (f *File) redis(m *mistakes) Redis {
	if f.Redis == "" || f.Redis == RedisOff {
		return Redis{}
	}
	c, err := (&clientFile{KeyFile: f.KeyFile, Timeout: DefaultTimeout, Nodes: f.Nodes}).client()
	if err == nil {
		m.join(CheckRedis("redis", f.Redis, c.RedisPassword))
	} else if len(*m) == 0 { // otherwise it has been reported
		m.join(err)
	}
	return Redis{Listen: f.Redis, Client: c}
}
