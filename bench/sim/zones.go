package sim

import (
	"math/rand"

	"github.com/anodekv/anode/internal/wire"
)

// geography says where hosts and clients are. Each is a situation. With "", all are in one place.
type geography string

const (
	// Clients are in all zones, so some are beside a leader, and some beside a follower.
	equalZones geography = "run in three equal zones"
	farNodes   geography = "run with two near zones and a far one"
	farClients geography = "run with far clients"
)

// drawZones gives three of four runs unequal delays.
func (p *Plan) drawZones(seed int64) {
	r := rand.New(rand.NewSource(seed ^ 0x7a6f6e6573))
	p.geography = []geography{"", equalZones, farNodes, farClients}[r.Intn(4)]
	switch distance := 500 * wire.Microsecond << r.Intn(5); p.geography {
	case equalZones:
		p.distance = distance
	case farNodes, farClients:
		p.distance = 2 * distance
	}
}

// zoneOf returns the zone of a server or of a client.
func (c *cluster) zoneOf(host int) int {
	switch {
	case c.plan.geography == equalZones:
		return host % 3
	case c.plan.geography == farNodes && host%3 == 2, c.plan.geography == farClients && host >= len(c.hosts) && host%2 == 0:
		return 1
	}
	return 0
}

// distance returns how much longer a datagram takes between two hosts than within a zone.
func (c *cluster) distance(from, to int) wire.Duration {
	if c.zoneOf(from) == c.zoneOf(to) {
		return 0
	}
	return c.plan.distance
}

func zoneSituations() []Situation {
	return within(enough, string(equalZones), string(farNodes), string(farClients))
}
