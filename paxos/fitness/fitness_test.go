package fitness

import (
	"fmt"
	"math/rand"
	"net/netip"
	"slices"
	"testing"

	"github.com/anodekv/anode/internal/wire"
)

const ms = wire.Millisecond

type id = wire.ReplicaID

// group has members that exchange heartbeats and probes as replicas do. Member 0 leads first.
type group struct {
	all     []Member
	leader  id
	leaders []id // that have taken over
	now     wire.Time
	probes  int // of followers
	rand    *rand.Rand
	// link returns the round trip between two members, and the share of lost probes.
	link func(a, b id) (wire.Duration, float64)
	// each is called for each member at each heartbeat.
	each   func(*Member, *Log)
	behind Set
	// iteration is for how long the loop of each member steps other replicas.
	iteration wire.Duration
}

func newGroup(n int) *group {
	g := &group{all: make([]Member, n), now: wire.Time(wire.Second), rand: rand.New(rand.NewSource(1))}
	g.heal()
	g.enter(0)
	return g
}

func (g *group) heal() {
	g.spoil(0, ms/10, 0)
	g.each = func(*Member, *Log) {}
}

// spoil sets the links of one member.
func (g *group) spoil(r id, trip wire.Duration, loss float64) {
	g.link = func(a, b id) (wire.Duration, float64) {
		if a == r || b == r {
			return trip, loss
		}
		return ms / 10, 0
	}
}

// atLeader gives a fault to some members while they lead.
func (g *group) atLeader(of Set, fault func(*Member, *Log)) {
	g.each = func(m *Member, log *Log) {
		if m.Leads && of.Has(m.Self) {
			fault(m, log)
		}
	}
}

func stall(m *Member, _ *Log) { m.Late(9*ms, 0) }

// call lets clients call while member 0 leads.
func (g *group) call(complaining, served uint16) {
	g.each = func(m *Member, _ *Log) {
		for port := range complaining + served {
			var says wire.View
			if port < complaining && g.leader == 0 {
				says = wire.LeaderSilent
			}
			m.Called(netip.AddrPortFrom(netip.IPv6Loopback(), port), says)
		}
	}
}

// request lets some clients send requests from the site of member 0, and some from that of the
// others.
func (g *group) request(besideFirst, besideOthers int) {
	g.each = func(m *Member, _ *Log) {
		for i := range besideFirst + besideOthers {
			site := Set(1)
			if i >= besideFirst {
				site = ^site
			}
			if site.Has(m.Self) {
				site = 0 // nobody is nearer
			}
			m.Requested(ClientMark(site), 1)
		}
	}
}

func (g *group) enter(leader id) {
	g.leader = leader
	for r := range id(len(g.all)) {
		g.all[r].Enter(g.now, Config{Self: r, Members: len(g.all), Leads: r == leader, Heartbeat: 10 * ms, Election: 100 * ms})
	}
}

func (g *group) pass(seconds float64) {
	for range int(seconds * 100) {
		g.now = g.now.Add(10 * ms)
		for r := range g.all {
			m, log := &g.all[r], Log{}
			g.each(m, &log)
			g.probe(m)
			m.Tick(g.now, log)
		}
		if to, ok := g.all[g.leader].Successor(g.now, func(r id) bool { return !g.behind.Has(r) }); ok {
			g.all[g.leader].Resign(g.now)
			g.leaders = append(g.leaders, to)
			g.enter(to)
		}
	}
}

func (g *group) probe(m *Member) {
	if _, _, surveys := m.NextProbe(); surveys {
		g.probes++
	} else if !m.Leads {
		return
	}
	m.Sent(g.now, m.probe+1)
	m.Queued(g.now, g.iteration)
	for r := range id(len(g.all)) {
		if trip, loss := g.link(m.Self, r); r != m.Self && g.rand.Float64() >= loss {
			m.Answered(g.now.Add(trip+2*g.iteration), r, m.probe)
			if m.Leads {
				g.all[r].Learn(g.now, m.Findings())
				m.Reported(r, g.all[r].Report(g.now))
			}
		}
	}
}

// expect passes time, and panics unless so many leadership transfers have happened in all and the
// leader reports these members.
func (g *group) expect(seconds float64, handOvers int, reported ...string) {
	g.pass(seconds)
	var got []string
	for r := range id(len(g.all)) {
		if v := g.all[g.leader].Verdict(g.now, r); v.Link {
			got = append(got, fmt.Sprintf("link %d %v", r, v.Cause))
		} else if v.Cause != None {
			got = append(got, fmt.Sprintf("%d %v", r, v.Cause))
		}
	}
	demand(len(g.leaders) == handOvers && slices.Equal(got, reported), "hand-overs to %d, reported %q; want %d, %q", g.leaders, got, handOvers, reported)
}

func demand(ok bool, format string, args ...any) {
	if !ok {
		panic(fmt.Sprintf(format, args...))
	}
}

// scenarios have the names of the mutants that they find.
var scenarios = map[string]func(*group){
	"loss-unmeasured": func(g *group) {
		g.spoil(0, ms/10, 0.2)
		g.expect(2.5, 1, "0 loss")
		g.expect(200, 1, "0 loss")
		demand(g.all[2].Avoids(0), "it could lead again")
	},
	"latency-unmeasured": func(g *group) {
		g.pass(1)
		g.spoil(0, 5*ms, 0)
		g.expect(2.5, 1, "0 latency")
	},
	"neighbours-cause-surveys": func(g *group) {
		g.iteration = 3 * ms
		g.expect(60, 0)
		demand(g.probes == 0, "followers have sent %d probes", g.probes)
		g.spoil(0, 20*ms, 0)
		g.expect(2.5, 1, "0 latency")
	},
	"long-iteration-hides-delay": func(g *group) {
		g.pass(1)
		g.spoil(0, 10*ms, 0)
		g.each = func(*Member, *Log) {
			g.iteration = ms / 10
			if g.now%wire.Time(100*ms) == 0 {
				g.iteration = 6 * ms
			}
		}
		g.expect(2.5, 1, "0 latency")
	},
	"stalls-unmeasured": func(g *group) {
		g.atLeader(1, stall)
		g.expect(2.5, 1, "0 processor")
	},
	"overload-is-a-fault": func(g *group) {
		loaded := func(othersCores Millicores) func(*Member, *Log) {
			return func(m *Member, log *Log) {
				m.SetLoad(Load{Cores: othersCores, Used: 100})
				if m.Self == 0 {
					m.SetLoad(Load{Cores: 500, Used: 490})
					stall(m, log)
				}
			}
		}
		g.each = loaded(500)
		g.expect(60, 0)
		g.each = loaded(2000) // it has a quota that the others lack
		g.expect(40, 1, "0 processor")
	},
	"disk-unmeasured": func(g *group) {
		g.atLeader(1, func(m *Member, log *Log) { m.Paused(g.now); log.Last = 1 })
		g.expect(2.5, 1, "0 disk")
	},
	"complaints-unheard": func(g *group) {
		g.call(2, 1)
		g.expect(3, 1, "0 clients")
	},
	"newcomers-outvote": func(g *group) {
		g.call(1, 1)
		call := g.each
		g.each = func(m *Member, log *Log) {
			call(m, log)
			m.Called(netip.AddrPortFrom(netip.IPv6Loopback(), 1), wire.LeaderLate)
		}
		g.expect(3, 1, "0 clients")
	},
	"stalled-log-blamed": func(g *group) {
		g.call(2, 0)
		call := g.each
		g.each = func(m *Member, log *Log) {
			call(m, log)
			log.Last, log.Durable = 1, 1
		}
		g.expect(10, 0)
	},
	"one-client-deposes": func(g *group) {
		g.call(1, 1)
		g.expect(10, 0)
	},
	"harmless-disk-deposes": func(g *group) {
		g.atLeader(1, func(_ *Member, log *Log) { log.Lags = true })
		g.expect(10, 0, "0 disk")
	},
	"disk-hides-fault": func(g *group) {
		g.atLeader(1, func(m *Member, log *Log) { m.Late(3*ms, 0); log.Lags = true })
		g.expect(3, 1, "0 processor")
	},
	"stalls-blame-disk": func(g *group) {
		g.each = func(m *Member, log *Log) {
			if log.Lags = m.Self == 1; log.Lags {
				stall(m, log)
			}
		}
		g.expect(8, 0, "1 processor")
	},
	"work-is-a-stall": func(g *group) {
		g.atLeader(1, func(m *Member, _ *Log) { m.Late(9*ms, 5*ms) })
		g.expect(10, 0)
	},
	"busy-leader-deposed": func(g *group) {
		g.spoil(0, 20*ms, 0.3)
		g.atLeader(1, func(m *Member, _ *Log) { m.Busy(g.now) })
		g.expect(10, 0)
		g.atLeader(1, func(m *Member, _ *Log) { m.Late(5*ms, 5*ms) })
		g.expect(10, 0)
	},
	"equal-strain-deposes": func(g *group) {
		for _, loss := range []float64{0.01, 0.03, 0.1, 0.3} {
			g.link = func(id, id) (wire.Duration, float64) { return ms, loss }
			g.expect(150, 0)
		}
		g.heal()
		g.each = func(m *Member, _ *Log) {
			if m.Late(5*ms, 0); m.Leads { // it wakes up more often
				m.Late(5*ms, 0)
			}
		}
		g.expect(10, 0)
	},
	"short-fault-deposes": func(g *group) {
		g.link = func(id, id) (wire.Duration, float64) { return 3 * ms, 0 } // so a survey runs
		g.pass(3)
		g.atLeader(1, func(m *Member, _ *Log) { m.Late(50*ms, 0) })
		g.pass(0.7)
		g.atLeader(0, nil)
		g.expect(5, 0)
	},
	"load-circles": func(g *group) {
		g.atLeader(0xff, stall)
		g.expect(600, 1)
	},
	"load-excuses-for-ever": func(g *group) {
		g.atLeader(0xff, stall)
		g.expect(10, 1)
		g.heal()
		g.expect(60, 1)
		g.atLeader(1<<g.leader, stall)
		g.expect(3, 2, "1 processor")
	},
	"resigned-leads-again": func(g *group) {
		g.behind = ^Set(3)
		g.atLeader(1, stall)
		g.expect(8, 1, "0 processor")
		g.atLeader(2, stall)
		g.expect(8, 1, "0 processor", "1 processor")
	},
	"pass-over-stays-short": func(g *group) {
		g.atLeader(1, stall)
		g.expect(70, 1)
		g.enter(0)
		g.expect(70, 2, "0 processor")
		g.expect(60, 2)
	},
	"repair-unnoticed": func(g *group) {
		g.spoil(0, ms/10, 0.3)
		g.expect(8, 1, "0 loss")
		g.heal()
		g.expect(5, 1)
		demand(!g.all[2].Avoids(0), "it is still passed over")
	},
	"laggard-succeeds": func(g *group) {
		g.behind = 1 << 1
		g.atLeader(1, stall)
		g.expect(3, 1, "0 processor")
		demand(g.leader != 1, "a member that is behind leads")
	},
	"link-unnamed": func(g *group) {
		g.link = func(a, b id) (wire.Duration, float64) {
			if a+b == 1 {
				return ms / 10, 0.3
			}
			return ms / 10, 0
		}
		g.expect(6, 0, "link 1 loss")
	},
	"distance-is-a-fault": func(g *group) {
		g.spoil(0, 20*ms, 0)
		g.request(0, 1)
		g.expect(10, 1)
		demand(g.all[g.leader].Far() == 1, "the leader does not say why it passes over a member")
	},
	"leader-leaves-its-clients": func(g *group) {
		g.spoil(0, 20*ms, 0)
		g.expect(40, 0) // without clients
		g.request(3, 2)
		g.expect(100, 0)
		g.spoil(0, 60*ms, 0)
		g.expect(4, 1, "0 latency")
	},
	"former-clients-hold-leader": func(g *group) {
		g.spoil(0, 20*ms, 0)
		g.request(1, 0)
		g.expect(300, 0)
		g.request(0, 1)
		g.expect(10, 0)
		g.expect(60, 1)
	},
	"clients-site-passed-over": func(g *group) {
		g.spoil(0, 20*ms, 0)
		g.enter(1)
		g.expect(10, 0)
		demand(g.all[1].Avoids(0) && g.all[1].Far() == 1, "a far member without clients could lead")
		g.request(1, 0)
		g.expect(1, 0)
		demand(!g.all[1].Avoids(0) && g.all[1].Far() == 0, "the member beside the clients is passed over")
	},
	"survey-never-rests": func(g *group) {
		g.expect(10, 0)
		demand(g.probes == 0, "a healthy group sends %d probes", g.probes)
		g.link = func(id, id) (wire.Duration, float64) { return 20 * ms, 0 }
		g.expect(300, 0)
		demand(g.probes < 3000*(len(g.all)-1), "far members send %d probes", g.probes)
	},
	"survey-adds-to-strain": func(g *group) {
		g.link = func(id, id) (wire.Duration, float64) { return 20 * ms, 0 }
		g.each = func(m *Member, _ *Log) { m.Busy(g.now) }
		g.pass(2)
		g.probes = 0
		if g.pass(10); g.probes > 0 {
			panic(fmt.Sprint(g.probes, " probes"))
		}
		g.heal()
		g.spoil(0, 20*ms, 0)
		g.request(0, 1)
		if g.pass(4); len(g.leaders) != 1 {
			panic("the leader stays after the others have got well")
		}
	},
	"queues-are-surveyed": func(g *group) {
		g.link = func(id, id) (wire.Duration, float64) { return ms/10 + wire.Duration(g.now)%(20*ms), 0 }
		g.pass(2)
		g.probes = 0
		g.expect(40, 0)
		demand(g.probes == 0, "members that only have queues send %d probes", g.probes)
		g.spoil(0, 5*ms, 0)
		g.expect(3, 1, "0 latency")
	},
	"busy-periods-hide-delay": func(g *group) {
		g.atLeader(1, func(m *Member, _ *Log) {
			if wire.Duration(m.began)%(400*ms) == 0 {
				m.Late(5*ms, 5*ms)
			}
		})
		g.pass(2)
		g.spoil(1, 7*ms, 0)
		g.expect(2, 0)
		demand(g.probes > 0, "there is no survey")
	},
	"old-findings-cut-link": func(g *group) {
		g.all[1].Learn(g.now, Findings{Unheard: 1 << 1})
		g.spoil(0, 0, 1)
		g.pass(2)
		demand(!g.all[1].Unheard(), "a leader that says nothing more is taken for deaf")
	},
	"neighbors-hide-quota": func(g *group) {
		g.link = func(id, id) (wire.Duration, float64) { return wire.Duration(g.rand.Int63n(int64(12 * ms))), 0 }
		g.expect(15, 0)
		g.atLeader(1, stall)
		g.expect(3, 1, "0 processor")
	},
	"chance-stalls-depose": func(g *group) {
		for _, length := range []wire.Duration{20 * ms, 50 * ms} {
			g.link = func(id, id) (wire.Duration, float64) { return wire.Duration(g.rand.Int63n(int64(length / 4))), 0 }
			g.each = func(m *Member, _ *Log) {
				if n := g.rand.Intn(20); n == 0 || n == 1 && m.Leads { // it wakes up more often
					m.Late(length, 0)
				}
			}
			g.expect(300, 0)
		}
	},
	"survey-oversleeps": func(g *group) {
		g.link = func(id, id) (wire.Duration, float64) { return 3 * ms, 0 }
		g.expect(15, 0)
		g.atLeader(1, stall)
		g.expect(3, 1, "0 processor")
	},
}

func TestScenarios(t *testing.T) {
	for name, play := range scenarios {
		for _, n := range []int{3, 5} {
			t.Run(fmt.Sprint(name, "/", n), func(t *testing.T) {
				defer func() {
					if wrong := recover(); wrong != nil {
						t.Error(wrong)
					}
				}()
				play(newGroup(n))
			})
		}
	}
}
