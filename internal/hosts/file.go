package hosts

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"
)

// fileCached is a little longer than the time for which package net keeps the hosts file without
// looking at it.
const fileCached = 6 * time.Second

// LookUp is [net.Resolver.LookupNetIP] of the system, but sees a change of /etc/hosts at once.
func LookUp(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if ips := inChangedFile("/etc/hosts", network, host); len(ips) > 0 {
		return ips, nil
	}
	return net.DefaultResolver.LookupNetIP(ctx, network, host)
}

// inChangedFile returns the addresses of a host in a hosts file that has just changed.
func inChangedFile(path, network, host string) (ips []netip.Addr) {
	if info, err := os.Stat(path); err != nil || time.Since(info.ModTime()).Abs() > fileCached {
		return nil
	}
	text, _ := os.ReadFile(path) // otherwise the system answers
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		words := strings.Fields(line)
		if len(words) < 2 || !slices.ContainsFunc(words[1:], func(name string) bool { return strings.EqualFold(name, host) }) {
			continue
		}
		if ip, err := netip.ParseAddr(words[0]); err == nil && (network == "ip" || (network == "ip4") == ip.Unmap().Is4()) {
			ips = append(ips, ip)
		}
	}
	return ips
}
