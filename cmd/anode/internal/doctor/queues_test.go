package doctor

import "testing"

func TestQueuesThatIgnorePorts(t *testing.T) {
	for flow, fix := range map[string]string{"udp4": "ethtool -N eth0 rx-flow-hash udp4 sdfn", "udp6": ""} {
		p := healthy() // its node has an IPv4 address
		p.eth0.HashedByAddress = []string{flow}
		if f := p.finding(t, "receive queues"); f.Fix != fix || (f.State == Warn) != (fix != "") {
			t.Errorf("%s: %+v", flow, f)
		}
	}
}
