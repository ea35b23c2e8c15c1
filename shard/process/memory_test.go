package process

import (
	"testing"
	"testing/fstest"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// A process can be in several cgroups, of version 1 or 2, mounted anywhere. The lowest memory limit
// applies.
func TestTheLimitOfControlGroups(t *testing.T) {
	v1 := "36 25 0:31 / /sys/fs/cgroup/memory rw,relatime shared:15 - cgroup cgroup rw,memory\n"
	v2 := "29 23 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw\n"
	hybrid := v1 + "42 25 0:37 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n"
	for name, c := range map[string]struct {
		cgroup, mounts string
		files          map[string]string
		want           int64
	}{
		"no control groups": {"", "", nil, 0},
		"version 2": {"0::/system.slice/anode.service\n", v2, map[string]string{
			"system.slice/memory.max": "max\n", "system.slice/anode.service/memory.max": "314572800\n"}, 300 * mib},
		"a lower one above": {"0::/system.slice/anode.service\n", v2, map[string]string{
			"system.slice/memory.max": "209715200\n", "system.slice/anode.service/memory.max": "314572800\n"}, 200 * mib},
		"throttled before": {"0::/a\n", v2, map[string]string{"a/memory.high": "104857600\n", "a/memory.max": "314572800\n"}, 100 * mib},
		"none is set":      {"0::/a\n", v2, map[string]string{"a/memory.high": "max\n", "a/memory.max": "max\n"}, 0},
		"a container":      {"0::/\n", v2, map[string]string{"memory.max": "314572800\n"}, 300 * mib},
		"version 1": {"4:cpu,memory:/docker/1\n0::/\n", hybrid, map[string]string{
			"memory/memory.limit_in_bytes": "9223372036854771712\n", "memory/docker/1/memory.limit_in_bytes": "314572800\n"}, 300 * mib},
		"version 1 without a limit": {"4:memory:/\n", v1, map[string]string{"memory/memory.limit_in_bytes": "9223372036854771712\n"}, 0},
		"a container of version 1, which shows its own group alone": {"4:memory:/docker/1\n",
			"36 25 0:31 /docker/1 /sys/fs/cgroup/memory ro - cgroup cgroup rw,memory\n", map[string]string{"memory/memory.limit_in_bytes": "314572800\n"}, 300 * mib},
	} {
		root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(c.cgroup)}, "proc/self/mountinfo": {Data: []byte(c.mounts)}}
		for path, content := range c.files {
			root["sys/fs/cgroup/"+path] = &fstest.MapFile{Data: []byte(content)}
		}
		if got, _ := tightestGroup(root); got != c.want {
			t.Errorf("%s: %d, not %d", name, got, c.want)
		}
	}
	if got := machineMemory(fstest.MapFS{"proc/meminfo": {Data: []byte("MemTotal:       24683604 kB\nMemFree: 1 kB\n")}}); got != 24683604<<10 {
		t.Errorf("the machine has %d", got)
	}
}

// Processes divide the memory of their machine, but not the limit of a cgroup.
func TestProcessesDivideOnlyTheMachine(t *testing.T) {
	root := fstest.MapFS{
		"proc/meminfo":        {Data: []byte("MemTotal: 3145728 kB\n")},
		"proc/self/cgroup":    {Data: []byte("0::/\n")},
		"proc/self/mountinfo": {Data: []byte("29 23 0:26 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw\n")},
	}
	for group, want := range map[string]int64{"max": gib, "2147483648": 2 * gib, "4294967296": gib} {
		root["sys/fs/cgroup/memory.max"] = &fstest.MapFile{Data: []byte(group)}
		if got := limitIn(root, 3); got != want {
			t.Errorf("with memory.max %s: %d, not %d", group, got, want)
		}
	}
	delete(root, "proc/meminfo") // as with ProcSubset=pid in a systemd unit
	root["sys/fs/cgroup/memory.max"] = &fstest.MapFile{Data: []byte("2147483648")}
	if got := limitIn(root, 3); got != 2*gib {
		t.Errorf("without meminfo: %d", got)
	}
}

// The limit on data leaves room for snapshots or a second copy, and for logs and buffers, whatever
// replicas a node has.
func TestTheMemoryPlanAddsUp(t *testing.T) {
	for _, limit := range []int64{300 * mib, 512 * mib, gib, 8 * gib, 256 * gib} {
		for _, replicas := range []int{0, 1, 4, 8} {
			p, n := planMemory(limit, replicas, false), int64(max(replicas, 1))
			sum := max(p.Data+limit/snapshotRoom, 2*planMemory(limit, replicas, true).Data) + n*int64(max(pinnedLogs*p.Keep, p.Pin)) + processBytes + n*replicaBytes
			if sum > limit*9/10 || p.Data < limit/leastData {
				t.Errorf("%d MiB, %d replicas: %+v makes %d MiB", limit/mib, replicas, p, sum/mib)
			}
		}
	}
	if p := planMemory(0, 1, false); p.Data != 0 || p.Keep != nodeLogBytes {
		t.Errorf("without a limit: %+v", p)
	}
}

// Replicas that grow at the same time do not use more than the limit. When one shrinks, the others
// get its memory.
func TestReplicasShareTheMemory(t *testing.T) {
	m, none := NewMemory(1000, 2), NewMemory(0, 2)
	m.plan.Load().Data = 400
	a, b := m.Share(), m.Share()
	var taken [2]int64
	for range 20 {
		taken[0] = a(taken[0])
		taken[1] = b(taken[1])
	}
	if sum := taken[0] + taken[1]; sum > 400 || sum < 390 {
		t.Errorf("%v are taken", taken)
	}
	a(0)
	if limit := b(taken[1]); limit < taken[1]+taken[0]/2 {
		t.Errorf("%d, when %d are free", limit, taken[0])
	}
	m.measured(900, 0) // by whatever
	if limit := b(taken[1]); limit >= taken[1] {
		t.Errorf("%d, when the process takes more than it should", limit)
	}
	if limit := none.Share()(5); limit != 0 {
		t.Errorf("%d without a limit", limit)
	}
}

func TestRingsCountAsMemory(t *testing.T) {
	const limit, replicas = 2 * gib, 16
	m := NewMemory(limit, replicas)
	m.Outside.Store(replicas * RingBytes)
	p, rest := m.Plan(), int64(limit-replicas*RingBytes)
	if sum := p.Data + limit/snapshotRoom + replicas*int64(p.Pin+replicaBytes); sum > rest-limit/garbageRoom {
		t.Errorf("%+v leaves no room for the rings", p)
	}
	if heap := m.within(limit); heap >= rest {
		t.Errorf("the heap may take %d MiB", heap/mib)
	}
	if m.measured(rest*9/10, 0); m.Share()(mib) > mib {
		t.Error("a process near its limit takes more data")
	}
}

func TestTheLimitRisesAtOnceAndFallsInSteps(t *testing.T) {
	if up, down, last := approach(gib, 4*gib), approach(4*gib, gib), approach(gib+mib, gib); up != 4*gib || down != 4*gib-32*mib || last != gib {
		t.Errorf("%d, %d and %d MiB", up/mib, down/mib, last/mib)
	}
}
