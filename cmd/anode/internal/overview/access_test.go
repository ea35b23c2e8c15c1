package overview

import (
	"strings"
	"testing"
)

func TestLinesAboutAccess(t *testing.T) {
	const require = "write `encryption: required` on all nodes, and restart one after the other"
	for modes, want := range map[string]string{
		"off,,off":                   "", // an old version does not say
		"on,on,on":                   "encryption: on; no client has sent in clear in the last minute; to refuse plaintext, " + require,
		"required,required,required": "encryption: required",
		"on,,required":               "encryption: off at n2; on at n1; required at n3; give all nodes the same, because the weakest counts",
	} {
		s := world()
		for i, mode := range strings.Split(modes, ",") {
			s.Nodes[i].Encryption = mode
		}
		if got := strings.Join(New(s).Lines(false, 0), "\n"); got != want {
			t.Errorf("%s: %q, want %q", modes, got, want)
		}
	}
	s := world()
	for i, n := range s.Nodes {
		n.Encryption, n.ClearClients, n.ClearHosts, n.Denials = "on", i, []string{"10.0.0.9"}, 1
	}
	s.Nodes[0].Replicas[1].Users = 7
	const want = "encryption: on; 2 clients have sent in clear in the last minute, from 10.0.0.9; 0 failed logins and 3 denials since the start, see the audit log" +
		"; to refuse plaintext, upgrade these clients, then " + require + "\n" +
		"users: the user records differ between shard 0 and shard 1; if that lasts, run `anode user sync`"
	c := New(s)
	if got := strings.Join(c.Lines(false, 0), "\n"); got != want || !c.UsersDiffer {
		t.Errorf("%q, want %q", got, want)
	}
}
