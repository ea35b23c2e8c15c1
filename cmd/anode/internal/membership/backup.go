package membership

import (
	"fmt"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
)

// noteBackups warns of the shards that would have no member with a backup, also of new ones.
func (p *Proposal) noteBackups(s State) {
	var shards []uint32
	var nodes []string
	next := p.applied(s.Metadata)
	for _, g := range next.Staying() {
		if wanted := next.Wanted(g); s.Cluster.LacksBackup(wanted) {
			shards, nodes = append(shards, uint32(g)), append(nodes, except(wanted, nodes)...)
		}
	}
	if shards != nil {
		p.Warnings = append(p.Warnings, fmt.Sprintf("%s would have no member with a recent backup, so later times could not be restored: "+
			"first run 'anode backup --follow' at %s", overview.ShardList(shards), nodeList(nodes)))
	}
}
