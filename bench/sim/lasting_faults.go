package sim

import "github.com/anodekv/anode/internal/wire"

// lastingFault is a fault that stays until the end of a run.
type lastingFault struct {
	name   string
	inject func(*lasting)
	// ofDisk faults need journals. With blameless ones, no leader is worse than its followers.
	ofDisk, blameless bool
	// ofSpace faults need disks that report their room, and must fail no put.
	ofSpace bool
}

// The seeds take these in turn.
var lastingFaults = []lastingFault{
	{name: "lasting loss", inject: func(l *lasting) { l.spoil(l.isVictim, anybody, l.lossy()) }},
	{name: "lasting delay", inject: func(l *lasting) {
		l.spoil(l.isVictim, anybody, badLink{delay: wire.Duration((8 + 30*l.degree) * float64(wire.Millisecond))})
	}},
	{name: "little processor time", inject: func(l *lasting) { l.starve(l.victim) }},
	{name: "cut towards clients", inject: func(l *lasting) { l.spoil(l.isVictim, l.isClient, badLink{loss: 1}) }},
	{name: "cut towards a peer", inject: func(l *lasting) { l.spoil(l.isVictim, only(l.peer.id), badLink{loss: 1}) }},
	{name: "flapping link", inject: func(l *lasting) {
		l.alternate(100*wire.Millisecond, 0.3+0.5*l.degree, func(off bool) {
			if l.c.net.heal(); off {
				l.c.net.isolate(map[int]bool{l.victim.id: true}, l.nemesis.hosts, true, true)
			}
		})
	}},
	{name: "slow disk", ofDisk: true, inject: func(l *lasting) {
		l.alternate(wire.Duration((20+400*l.degree)*float64(wire.Millisecond)), 0.9, l.hangDisk)
	}},
	{name: "hanging disk", ofDisk: true, inject: func(l *lasting) { l.hangDisk(true) }},
	{name: "equal loss", blameless: true, inject: func(l *lasting) { l.spoil(anybody, anybody, badLink{loss: 0.1 * l.degree}) }},
	{name: "equal strain", blameless: true, inject: func(l *lasting) { l.starve(l.c.hosts...) }},
	{name: "one client with a bad network", blameless: true, inject: func(l *lasting) {
		if last := only(l.nemesis.hosts - 1); l.degree < 0.5 {
			l.spoil(last, l.isVictim, badLink{loss: 1})
		} else {
			l.spoil(last, anybody, l.lossy())
		}
	}},
}

// lastingShortage has a turn only from firstSpaceSeed on.
var lastingShortage = lastingFault{name: "lasting short disk", ofDisk: true, ofSpace: true, inject: func(l *lasting) {
	l.victim.shortage = drawShortage(l.w.rand)
}}

func anybody(int) bool                    { return true }
func only(host int) func(int) bool        { return func(h int) bool { return h == host } }
func (l *lasting) isVictim(host int) bool { return host == l.victim.id }
func (l *lasting) isClient(host int) bool { return host >= len(l.c.hosts) }

func (l *lasting) lossy() badLink { return badLink{loss: 0.15 + 0.2*l.degree} }

// spoil makes the links between two sets of hosts bad, in one direction or in both.
func (l *lasting) spoil(these, those func(host int) bool, bad badLink) {
	ways := l.w.rand.Intn(3)
	hosts := l.readerHosts() // a leader rightly stays while it serves most clients
	for h := range l.nemesis.hosts {
		hosts = append(hosts, h)
	}
	for _, a := range hosts {
		for _, b := range hosts {
			if ways != 0 && these(a) && those(b) || ways != 1 && those(a) && these(b) {
				l.c.net.bad[[2]int{a, b}] = bad
			}
		}
	}
}

// alternate sets a fault for a share of each period, until the repair.
func (l *lasting) alternate(period wire.Duration, share float64, set func(faulty bool)) {
	if !l.healed {
		set(true)
		l.w.after(wire.Duration(share*float64(period)), func() { set(false) })
		l.w.after(period, func() { l.alternate(period, share, set) })
	}
}

// starve stops hosts for most of the time, as the limit of a cgroup does.
func (l *lasting) starve(hosts ...*host) {
	l.alternate(l.w.between(25*wire.Millisecond, 100*wire.Millisecond), 0.7+0.25*l.degree, func(stopped bool) {
		for _, h := range hosts {
			if h.paused = stopped; !stopped {
				l.nemesis.resume(h)
			}
		}
	})
}

func (l *lasting) hangDisk(hangs bool) {
	for _, s := range l.victim.hosted {
		s.journal.hangs = hangs
	}
}
