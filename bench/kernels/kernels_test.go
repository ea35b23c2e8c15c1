//go:build kernels && linux

package kernels

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

const (
	nativeXDP  = "native XDP"
	intelCard  = "eth5"
	vlanDevice = trunkCard + ".100"
	// attempt limits an operation that a test retries if it fails.
	attempt = 15 * time.Second
)

// scene is a guest on its network. Its tests run one after the other, each with a new cluster.
type scene struct {
	*guest
	program string
}

func TestKernels(t *testing.T) {
	eachKernel(t, func(t *testing.T, k kernel, program string) {
		wire(t)
		s := scene{boot(t, k, program), program}
		for _, test := range []struct {
			name string
			run  func(*testing.T)
		}{
			{"card", s.card}, {"e1000e", s.intel}, {"vlan", s.vlan}, {"bond", s.bond}, {"ipv6-tc", s.ipv6OnVLAN}, {"ipv6-xdp", s.ipv6OnBond},
			{"memory", s.memory},
		} {
			if !t.Run(test.name, test.run) {
				return // the guest is in an unknown state
			}
		}
		if log := s.sh(t, "dmesg"); strings.Contains(log, "Call Trace:") {
			t.Errorf("the kernel has complained:\n%s", log)
		}
	})
}

// The node has its address on a virtio card, where it uses native XDP by default.
func (s scene) card(t *testing.T) {
	s.sh(t, "ip link set eth1 up", "ip address add "+ipv4(3)+"/24 dev eth1")
	t.Cleanup(func() { s.sh(t, "ip address flush dev eth1", "ip link set eth1 down") })
	s.sh(t, fmt.Sprintf("test -d /sys/class/net/eth1/queues/rx-%d", s.cpus()-1), fmt.Sprint("test $(nproc) = ", s.cpus()))
	c := &cluster{t: t, guest: s.guest, device: "eth1", mode: nativeXDP}
	c.start(s.program, ipv4, 3)
	c.usesAllOffloads()
	c.confirms()
	c.carriesCrowds()
}

// The node has its address on a card whose driver delays interrupts, so GRO joins many packets.
func (s scene) intel(t *testing.T) {
	s.sh(t, "modprobe e1000e", "ip link set "+intelCard+" up", "ip address add "+ipv4(8)+"/24 dev "+intelCard)
	t.Cleanup(func() { s.sh(t, "ip address flush dev "+intelCard, "ip link set "+intelCard+" down") })
	s.awaitCarrier(t, intelCard)
	c := &cluster{t: t, guest: s.guest, device: intelCard, mode: s.tcMode()}
	c.start(s.program, ipv4, 8)
	c.usesAllOffloads()
	c.carriesCrowds()
}

// The node has its address on a VLAN. The switch drops frames without its tag, and the card has no
// checksum offload.
func (s scene) vlan(t *testing.T) {
	create := s.addVLAN(t, ipv4(4)+"/24")
	c := &cluster{t: t, guest: s.guest, device: vlanDevice, mode: s.tcMode()}
	c.start(s.program, ipv4, 4)
	c.usesAllOffloads()
	c.confirms()
	c.carriesCrowds()

	t.Log("the VLAN is deleted, and created again")
	s.sh(t, "ip link delete "+vlanDevice)
	c.awaitDetached("no route", "removed")
	create()
	c.awaitAttached()
	c.usesAllOffloads()

	c.respectsIPsec(ipv4(4))
	c.leavesNothingThatAcknowledges()
}

// The node has its address on a bond of two cards, and the bond changes to its second card.
func (s scene) bond(t *testing.T) {
	s.addBond(t, ipv4(5)+"/24")
	c := &cluster{t: t, guest: s.guest, device: "bond0", mode: s.tcMode()}
	c.start(s.program, ipv4, 5)
	c.usesAllOffloads()
	c.carriesCrowds()

	t.Log("the active card fails")
	s.sh(t, "ip link set $(cat /sys/class/net/bond0/bonding/active_slave) down")
	c.usesAllOffloads()
}

func (s scene) ipv6OnVLAN(t *testing.T) {
	s.addVLAN(t, ipv6(6)+"/64 nodad")
	c := &cluster{t: t, guest: s.guest, device: vlanDevice, mode: s.tcMode()}
	c.start(s.program, ipv6, 6)
	c.usesAllOffloads()
	c.carriesCrowds()
}

// On a bond, native XDP must be asked for.
func (s scene) ipv6OnBond(t *testing.T) {
	s.addBond(t, ipv6(7)+"/64 nodad")
	c := &cluster{t: t, guest: s.guest, settings: "ANODE_NATIVE_XDP=true", device: "bond0", mode: nativeXDP}
	c.start(s.program, ipv6, 7)
	c.usesAllOffloads()
}

// addVLAN creates the VLAN until the end of the test. The result creates it again.
func (s scene) addVLAN(t *testing.T, address string) (create func()) {
	create = func() {
		s.sh(t, "ip link set "+trunkCard+" up", "ip link add link "+trunkCard+" name "+vlanDevice+" type vlan id 100",
			"ip link set "+vlanDevice+" up", "ip address add "+address+" dev "+vlanDevice)
	}
	create()
	t.Cleanup(func() { s.sh(t, "ip link delete "+vlanDevice, "ip link set "+trunkCard+" down") })
	return create
}

// addBond creates the bond until the end of the test.
func (s scene) addBond(t *testing.T, address string) {
	s.sh(t, "modprobe bonding max_bonds=0", "ip link add bond0 type bond mode active-backup miimon 100",
		"ip link set eth3 master bond0", "ip link set eth4 master bond0", "ip link set bond0 up", "ip address add "+address+" dev bond0")
	t.Cleanup(func() { s.sh(t, "ip link delete bond0") })
	s.awaitCarrier(t, "bond0")
}

func (s scene) awaitCarrier(t *testing.T, device string) {
	await(t, device+" has a carrier", func() error {
		_, err := s.try("grep -q up /sys/class/net/" + device + "/operstate")
		return err
	})
}

func (c *cluster) usesAllOffloads() {
	c.t.Helper()
	c.acknowledges()
	c.leads()
	c.answersReads()
}

// carriesCrowds checks that the guest sends and receives GSO batches, and that its kernel
// acknowledges the small puts of many callers afterwards. No offload may fail meanwhile, and no
// checksum.
func (c *cluster) carriesCrowds() {
	faults := func() (all []string) {
		for _, node := range []int{n1, n2, n3} {
			s, err := status(node)
			must(c.t, err)
			all = append(all, s.Offload.LastFault)
		}
		return all
	}
	earlier := faults()
	put := func(size int) error {
		ctx, cancel := context.WithTimeout(c.t.Context(), attempt)
		defer cancel()
		var callers errgroup.Group
		for i := range min(128, 400_000/size) {
			callers.Go(func() error { return c.db.Put(ctx, fmt.Sprint("crowd", i), make([]byte, size)) })
		}
		return callers.Wait()
	}
	await(c.t, "large values are committed", func() error { return put(3000) })
	await(c.t, "larger values are committed", func() error { return put(12_000) })
	time.Sleep(time.Second) // the tests of the offloads go on
	await(c.t, "the guest's kernel acknowledges nine in ten small commands", func() error {
		before := c.replica(n3, followed).Offload
		err := errors.Join(put(100), put(100), put(100))
		after := c.replica(n3, followed).Offload
		kernel, process := after.KernelCommands-before.KernelCommands, after.ProcessCommands-before.ProcessCommands
		c.t.Logf("%d in the kernel, and %d in the process", kernel, process)
		if kernel <= 9*process {
			return fmt.Errorf("it has counted %v", counts(after.Reasons).since(before.Reasons))
		}
		return err
	})
	if now := faults(); !slices.Equal(now, earlier) {
		c.t.Errorf("faults without a cause: %q", now)
	}
	const wrong = `awk '/^Udp: [0-9]/ { n += $8 } /^Udp6InCsumErrors/ { n += $2 } END { print n }' /proc/net/snmp /proc/net/snmp6`
	sums := run(c.t, "sh", "-ec", "for n in n1 n2; do nsenter --net=/run/netns/$n "+wrong+"; done") + c.guest.sh(c.t, wrong)
	if got := strings.Fields(sums); !slices.Equal(got, []string{"0", "0", "0"}) {
		c.t.Errorf("datagrams with a wrong checksum, by node: %v", got)
	}
}

// respectsIPsec gives the running leader a policy towards n2 alone, which is the state while IPsec
// is rolled out. Copies of a broadcast would reach n2 in plaintext text.
func (c *cluster) respectsIPsec(self string) {
	t, port, ends := c.t, c.guest.trunk, "src "+self+" dst "+ipv4(n2)
	if port.clear.Load() < burst {
		t.Fatalf("without IPsec, the switch has seen only %d entries for n2", port.clear.Load())
	}
	t.Log("IPsec protects the path to n2")
	c.guest.sh(t, fmt.Sprintf("ip xfrm state add %s proto esp spi 256 mode transport aead 'rfc4106(gcm(aes))' 0x%x 128", ends, espKey),
		"ip xfrm policy add "+ends+" dir out tmpl proto esp mode transport")
	c.awaitDetached("IPsec")
	// When n2 has a new entry, the earlier frames have passed the switch.
	replicate := func() {
		must(t, c.commit(led, patience))
		last := c.replica(n3, led).Log.Last
		await(t, "n2 has the entries", func() error {
			if log := c.replica(n2, led).Log; log.Last < last {
				return fmt.Errorf("%+v, and not op %d", log, last)
			}
			return nil
		})
	}
	replicate()
	clearBefore, cipheredBefore := port.clear.Load(), port.ciphered.Load()
	replicate()
	if plain, ciphered := port.clear.Load()-clearBefore, port.ciphered.Load()-cipheredBefore; plain > 0 || ciphered == 0 {
		t.Fatalf("%d frames with entries went to n2 in clear text, and %d in ESP", plain, ciphered)
	}
	c.guest.sh(t, "ip xfrm policy flush", "ip xfrm state flush")
	c.awaitAttached()
	c.usesAllOffloads()
}

// leavesNothingThatAcknowledges kills n3. Filters of clsact outlive it, unlike links of tcx. Then
// nothing may acknowledge in its name, and its next process must replace the filters.
func (c *cluster) leavesNothingThatAcknowledges() {
	t, want := c.t, 0
	if c.mode == "clsact" {
		want = 2
	}
	filters := func() []string {
		list := c.guest.sh(t, "tc filter show dev "+c.device+" ingress", "tc filter show dev "+c.device+" egress")
		names := regexp.MustCompile(`anode-[0-9a-f]+`).FindAllString(list, -1)
		if len(names) != want {
			t.Fatalf("want %d filters of anode:\n%s", want, list)
		}
		return names
	}
	t.Log("n3 is killed")
	c.endGuestNode("KILL")
	left := filters()
	plug := c.unplug()
	if _, err := c.put(followed, 3*time.Second); err == nil {
		t.Fatal("n1 has committed with the acknowledgement of a dead node")
	}
	c.startGuestNode()
	await(t, "n1 commits with the new process of n3", func() error { return c.commit(followed, attempt) })
	plug()
	c.awaitAttached()
	for _, name := range filters() {
		if slices.Contains(left, name) {
			t.Errorf("the filter %s of the dead process is still there", name)
		}
	}
	c.acknowledges()
}

// acknowledges checks that the guest's kernel is a follower by itself: n1 commits and reads while
// n2 is unplugged and the process of n3 is stopped.
func (c *cluster) acknowledges() {
	c.t.Helper()
	await(c.t, "the guest's kernel acknowledges alone", func() error {
		shard := followed
		if !c.replica(n1, shard).Leads {
			shard = led // n1 has got it in a restart of n3, and was too busy for both
		}
		if err := c.commit(shard, attempt); err != nil {
			return err
		}
		if own, leader := c.replica(n3, shard), c.replica(n1, shard); !own.Offload.Armed || own.Log.Last != leader.Log.Last {
			return fmt.Errorf("n3 has %+v, %+v, and n1 %+v", own.Log, own.Offload, leader.Log)
		}
		own, leader := c.counts(n3, shard), c.counts(n1, shard)
		plug, resume := c.unplug(), c.pause()
		err := c.commit(shard, attempt)
		plug()
		resume()
		own, leader = c.counts(n3, shard).since(own), c.counts(n1, shard).since(leader)
		if own.damaged() || leader.damaged() {
			c.t.Fatalf("damaged packets: n3 has counted %v, and n1 %v", own, leader)
		}
		if err != nil || own["acked"] < burst || leader["chosen"]+leader["quiet"]+leader["always"] < burst {
			return fmt.Errorf("%v; n3 has counted %v, and n1 %v", err, own, leader)
		}
		return nil
	})
}

// confirms checks that the guest's kernel answers the questions of a client. Nobody else can.
func (c *cluster) confirms() {
	c.t.Helper()
	await(c.t, "the guest's kernel confirms a read", func() error {
		key, err := c.put(followed, attempt)
		defer c.unplug()()
		defer c.pause()()
		ctx, cancel := context.WithTimeout(c.t.Context(), attempt)
		defer cancel()
		for before := c.db.Stats().ShortReads; err == nil && c.db.Stats().ShortReads == before; {
			_, err = c.db.Get(ctx, key)
		}
		return err
	})
}

// answersReads checks that the guest's kernel answers reads, with a small and a large value.
func (c *cluster) answersReads() {
	c.t.Helper()
	for _, want := range []string{value, strings.Repeat("v", 1200)} {
		await(c.t, fmt.Sprintf("the guest's kernel answers reads of %d bytes", len(want)), func() error {
			key, err := c.put(led, attempt)
			ctx, cancel := context.WithTimeout(c.t.Context(), attempt)
			defer cancel()
			err = errors.Join(err, c.db.Put(ctx, key, []byte(want)))
			counted, before := c.counts(n3, led), c.db.Stats().CachedReads
			for err == nil && c.db.Stats().CachedReads < before+burst {
				var got []byte
				got, err = c.db.Get(ctx, key)
				if err == nil && string(got) != want {
					c.t.Fatalf("a read returns %q", got)
				}
			}
			if err != nil {
				return fmt.Errorf("%w; n3 has counted %v", err, c.counts(n3, led).since(counted))
			}
			return nil
		})
	}
}

// leads checks that the guest's kernel copies the entries of a leader, and counts the replies.
func (c *cluster) leads() {
	c.t.Helper()
	await(c.t, "the guest leads with the broadcast and the quorum", func() error {
		own, first, second := c.counts(n3, led), c.counts(n1, led), c.counts(n2, led)
		err := c.commit(led, attempt)
		own, first, second = c.counts(n3, led).since(own), c.counts(n1, led).since(first), c.counts(n2, led).since(second)
		counted := fmt.Sprintf("n3 has counted %v, n1 %v, and n2 %v", own, first, second)
		if own.damaged() || first.damaged() || second.damaged() {
			c.t.Fatal("damaged packets: " + counted)
		}
		if err != nil || min(own["broadcast"], own["cloned"], own["chosen"]+own["quiet"]+own["always"], first["acked"], second["acked"]) < burst {
			return fmt.Errorf("%v; %s", err, counted)
		}
		c.t.Log(counted)
		return nil
	})
}
