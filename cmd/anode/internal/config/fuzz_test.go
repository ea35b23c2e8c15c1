package config

import "testing"

// Whatever a file holds, it is refused or gives a node that has a place in a cluster of bounded
// size. The key file is left out, for its name may be any file of the machine.
func FuzzLoad(f *testing.F) {
	f.Add(good)
	f.Add(good + "lease: 800ms\nclock-drift: 0.05%\nwindow: 8\nadmin: off\noffload: on\n")
	f.Add("cluster: 1\nnode: a\ndata-dir: d\nnodes: [{name: a, host: h, port: 1}]\nplacement: [[a]]\n")
	f.Add("cluster: 18446744073709551615\nshards: 4294967295\nreplicas: -1\nnodes: 7\n")
	f.Add("cluster: &c 1\nshards: *c\n<<: {node: a}\n? [a]\n: b\n")
	f.Fuzz(func(t *testing.T, content string) {
		path := write(t, "anode.yaml", content)
		c, err := loadServer(path, map[string]string{"key-file": ""})
		if err != nil {
			if err.Error() == "" {
				t.Fatal("an error says nothing")
			}
			return
		}
		if n := len(c.Topology.Groups); n == 0 || n > 1<<16 || c.Topology.Cluster == 0 || c.Timing.Election <= c.Timing.Heartbeat {
			t.Fatalf("accepted: %+v", c)
		}
		if replicas := len(c.Topology.ReplicasOn(c.Name)); replicas > len(c.Topology.Groups) {
			t.Fatalf("%q has %d replicas in %+v", c.Name, replicas, c.Topology)
		}
	})
}
