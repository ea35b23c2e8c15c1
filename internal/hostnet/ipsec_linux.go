package hostnet

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Policy is an IPsec policy that transforms or blocks UDP datagrams between two networks, in one
// direction or the other. Its ports, mark and priority are left out, so it may cover less.
type Policy struct {
	Local, Remote netip.Prefix
}

func (p Policy) String() string {
	return fmt.Sprintf("the IPsec policy between %v and %v", p.Local, p.Remote)
}

// Policies returns the policies for datagrams from and to this host.
func Policies() ([]Policy, error) {
	for {
		// The library's own list takes some IPv6 networks for IPv4, such as fd00::/64.
		messages, err := nl.NewNetlinkRequest(nl.XFRM_MSG_GETPOLICY, unix.NLM_F_DUMP).Execute(unix.NETLINK_XFRM, nl.XFRM_MSG_NEWPOLICY)
		switch {
		case errors.Is(err, nl.ErrDumpInterrupted):
			continue
		case errors.Is(err, unix.EPROTONOSUPPORT):
			return nil, nil // a kernel without IPsec
		case err != nil:
			return nil, fmt.Errorf("read the IPsec policies: %w", err)
		}
		var all []Policy
		for _, m := range messages {
			info := nl.DeserializeXfrmUserpolicyInfo(m)
			attributes, err := nl.ParseRouteAttrAsMap(m[info.Len():])
			if err != nil {
				return nil, fmt.Errorf("read an IPsec policy: %w", err)
			}
			_, transforms := attributes[nl.XFRMA_TMPL]
			_, ofInterface := attributes[nl.XFRMA_IF_ID] // only for what is routed into a tunnel
			if (transforms || netlink.PolicyAction(info.Action) == netlink.XFRM_POLICY_BLOCK) && !ofInterface {
				all = appendPolicy(all, info)
			}
		}
		return all, nil
	}
}

func appendPolicy(all []Policy, info *nl.XfrmUserpolicyInfo) []Policy {
	s := &info.Sel
	if s.Proto != 0 && s.Proto != unix.IPPROTO_UDP {
		return all
	}
	prefix := func(a nl.XfrmAddress, bits uint8) netip.Prefix {
		if s.Family == unix.AF_INET {
			return netip.PrefixFrom(netip.AddrFrom4([4]byte(a[:4])), int(bits))
		}
		return netip.PrefixFrom(netip.AddrFrom16(a), int(bits))
	}
	from, to := prefix(s.Saddr, s.PrefixlenS), prefix(s.Daddr, s.PrefixlenD)
	switch netlink.Dir(info.Dir) {
	case netlink.XFRM_DIR_OUT:
		return append(all, Policy{Local: from, Remote: to})
	case netlink.XFRM_DIR_IN:
		return append(all, Policy{Local: to, Remote: from})
	default:
		return all // of forwarded packets, or of one socket
	}
}

// PolicyWatch reports changes of the policies.
type PolicyWatch struct{ socket *nl.NetlinkSocket }

// ErrNoIPsec reports that the kernel has no IPsec, or has not loaded it.
var ErrNoIPsec = errors.New("the kernel has no IPsec")

// IPsecLoaded reports whether the kernel has loaded IPsec as a module.
func IPsecLoaded() bool {
	_, err := os.Stat("/sys/module/xfrm_user")
	return err == nil
}

// WatchPolicies begins to watch. The caller reads the policies afterwards, so that it misses no
// change.
func WatchPolicies() (*PolicyWatch, error) {
	s, err := nl.Subscribe(unix.NETLINK_XFRM, nl.XFRMNLGRP_POLICY, nl.XFRMNLGRP_EXPIRE)
	if errors.Is(err, unix.EPROTONOSUPPORT) {
		return nil, ErrNoIPsec
	}
	if err != nil {
		return nil, fmt.Errorf("watch the IPsec policies: %w", err)
	}
	return &PolicyWatch{s}, nil
}

// Wait waits for a change. It returns an error after Close.
func (w *PolicyWatch) Wait() error {
	if _, _, err := w.socket.Receive(); !errors.Is(err, unix.ENOBUFS) { // too many changes
		return err
	}
	return nil
}

// Close ends the watch.
func (w *PolicyWatch) Close() { w.socket.Close() }
