package parse

import (
	"errors"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

var (
	hostName = regexp.MustCompile(`^[\w-]{1,63}(\.[\w-]{1,63})*\.?$`)
	// numericHost matches what is no name. Some resolvers read 010.0.0.1 as 8.0.0.1, and 10.1 as
	// 10.0.0.1.
	numericHost = regexp.MustCompile(`^((\d+|0[xX][0-9a-fA-F]+)(\.|$))+$`)

	errURL = errors.New("this is a URL: leave out the scheme and the path")
	// ErrNoPort means that an address lacks its host or its port.
	ErrNoPort = errors.New("a host and a port are needed")
)

// Host reads the name or the IP address of a host.
func Host(text string) (string, error) {
	host := Word(text)
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return host, nil
	}
	_, _, noPort := net.SplitHostPort(host)
	_, noPrefix := netip.ParsePrefix(host)
	switch {
	case strings.Contains(host, "://"):
		return "", errURL
	case strings.Contains(host, "$"):
		return "", errors.New("variables are not replaced in a host: write its name or its address")
	case noPort == nil:
		return "", errors.New("a host has no port: leave it out")
	case noPrefix == nil:
		return "", errors.New("this is a network: leave out the length of its prefix")
	case numericHost.MatchString(host):
		return "", errors.New("an IPv4 address has four numbers from 0 to 255, without leading zeros")
	case !hostName.MatchString(host):
		return "", errors.New("write the name or the IP address of one host")
	}
	return host, nil
}

// Address is a host and a port. An empty host stands for all addresses of this machine.
type Address struct {
	Host string
	Port uint16
}

func (a Address) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port))) }

// HostPort reads host:port, with an IPv6 address in brackets. The host may be empty, and the port
// 0. If scheme is not empty, it also reads scheme://host:port.
func HostPort(text, scheme string) (a Address, err error) {
	text = Word(text)
	if before, rest, isURL := strings.Cut(text, "://"); isURL {
		if text = strings.TrimSuffix(rest, "/"); scheme == "" || !strings.EqualFold(before, scheme) || strings.Contains(text, "/") {
			return a, errURL
		}
	}
	host, port, err := net.SplitHostPort(text)
	switch {
	case len(List(text)) > 1:
		return a, errors.New("only one address is possible here")
	case err != nil && strings.Count(text, ":") > 1 && !strings.Contains(text, "["):
		return a, errors.New("an IPv6 address needs brackets and a port, as in [::1]:7000")
	case err != nil:
		return a, ErrNoPort
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return a, errors.New("the port is not a number from 1 to 65535")
	}
	if a.Port = uint16(n); host != "" {
		a.Host, err = Host(host)
	}
	return a, err
}
