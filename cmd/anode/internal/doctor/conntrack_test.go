package doctor

import "testing"

func TestTrackedFlows(t *testing.T) {
	for flows, want := range map[string]State{"": "", "1000\n": "", "200000\n": Warn} {
		p := healthy()
		p.write("proc/sys/net/netfilter/nf_conntrack_count", flows)
		p.write("proc/sys/net/netfilter/nf_conntrack_max", "262144\n")
		if f := p.finding(t, "conntrack"); f.State != want {
			t.Errorf("%q: %+v", flows, f)
		}
	}
}
