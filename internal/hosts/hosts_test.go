package hosts

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
)

// service has the records of names. "!4" stands for a failure of the query for IPv4.
type service map[string]string

func (s service) lookUp(ctx context.Context, network, host string) (ips []netip.Addr, err error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return system(ctx, network, host)
	}
	for record := range strings.FieldsSeq(s[host]) {
		ip, err := netip.ParseAddr(record)
		switch {
		case record == "!"+network[2:]:
			return nil, &net.DNSError{Err: "server misbehaving", IsTemporary: true}
		case err == nil && ip.Is4() == (network == "ip4"):
			ips = append(ips, ip)
		}
	}
	if len(ips) == 0 {
		return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
	}
	return ips, nil
}

func resolve(r *Resolver, hosts string) string {
	var got []string
	for _, res := range r.Resolve(context.Background(), strings.Fields(hosts)) {
		switch {
		case res.Addr.IsValid() == (res.Err != nil):
			got = append(got, "inconsistent")
		case errors.Is(res.Err, ErrFamily):
			got = append(got, "family")
		case errors.Is(res.Err, ErrLinkLocal):
			got = append(got, "link-local")
		case res.Err != nil:
			got = append(got, "unknown")
		default:
			got = append(got, res.Addr.String())
		}
	}
	return strings.Join(got, " ")
}

func TestFamilyOfACluster(t *testing.T) {
	names := service{
		"four": "10.0.0.1", "both": "fd00::2 10.0.0.2", "six": "fd00::3", "own": "127.0.1.1 fd00::4", "local": "::1 127.0.0.1",
		"failing": "!4 fd00::5", "link": "fe80::1%eth0", "linked": "fe80::1 fd00::6",
	}
	for hosts, want := range map[string]string{
		"four both":             "10.0.0.1 10.0.0.2",
		"both both":             "10.0.0.2 10.0.0.2",
		"local":                 "127.0.0.1",
		"own both":              "127.0.1.1 10.0.0.2",
		"six linked gone":       "fd00::3 fd00::6 unknown",
		"own six":               "fd00::4 fd00::3",
		"six both":              "family 10.0.0.2",
		"failing gone":          "unknown unknown",
		"failing six six":       "fd00::5 fd00::3 fd00::3",
		"six gone":              "unknown unknown",
		"link six six":          "link-local fd00::3 fd00::3",
		"link four":             "link-local 10.0.0.1",
		"fd00::9 both four":     "fd00::9 fd00::2 family",
		"::1 local":             "::1 ::1",
		"::ffff:10.0.0.9 six":   "10.0.0.9 family",
		"fd00::9 10.0.0.9 both": "family 10.0.0.9 10.0.0.2",
		"fe80::1%eth0":          "link-local",
	} {
		if got := resolve(&Resolver{LookUp: names.lookUp}, hosts); got != want {
			t.Errorf("%s: %s, want %s", hosts, got, want)
		}
	}
}

func TestTheFirstAddressesFixTheFamily(t *testing.T) {
	names := service{}
	r := &Resolver{LookUp: names.lookUp}
	for _, step := range []struct{ name, records, hosts, want string }{
		{"a", "", "a b c", "unknown unknown unknown"},
		{"a", "fd00::1", "a b c", "unknown unknown unknown"},
		{"c", "fd00::3", "a b c", "fd00::1 unknown fd00::3"},
		{"b", "10.0.0.2", "b", "family"},
		{"b", "10.0.0.2 fd00::2", "b", "fd00::2"},
	} {
		names[step.name] = step.records
		if got := resolve(r, step.hosts); got != step.want {
			t.Errorf("with %s at %q: %s, want %s", step.name, step.records, got, step.want)
		}
	}
}
