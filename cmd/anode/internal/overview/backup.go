package overview

import (
	"slices"

	"github.com/anodekv/anode/shard/admin"
	"github.com/anodekv/anode/shard/backupage"
)

// causeNoBackup is a cause that no node reports, because each knows only of its own backup.
const causeNoBackup admin.Cause = "no_backup"

// withBackup returns the nodes whose backup is in one of some states.
func (c *Cluster) withBackup(states ...string) (nodes []string) {
	for i := range c.Nodes {
		if slices.Contains(states, c.Nodes[i].report.Backup) {
			nodes = append(nodes, c.Nodes[i].Node)
		}
	}
	return nodes
}

// LacksBackup reports whether the cluster has backups, and all of a shard's members say that they
// have no recent one.
func (c *Cluster) LacksBackup(members []string) bool {
	return c.withBackup(backupage.Recent, backupage.Stopped) != nil && allAmong(members, c.withBackup(backupage.None, backupage.Stopped))
}

func allAmong(names, among []string) bool {
	return !slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(among, name) })
}

// backupProblems lists the shards that lack a backup.
func (c *Cluster) backupProblems() []Problem {
	none := Problem{Severity: admin.Warning, Cause: causeNoBackup, Text: "no backup: other nodes are backed up, but no member is; run `anode backup` at a member"}
	old := none
	old.Text = "no recent backup: look at the log of `anode backup` at " + List(Sorted(c.withBackup(backupage.Stopped)))
	for i := range c.Shards {
		switch s := &c.Shards[i]; {
		case s.empty() || !c.LacksBackup(s.Members()):
		case allAmong(s.Members(), c.withBackup(backupage.None)):
			none.Shards = append(none.Shards, s.Shard)
		default:
			old.Shards = append(old.Shards, s.Shard)
		}
	}
	return slices.DeleteFunc([]Problem{none, old}, func(p Problem) bool { return p.Shards == nil })
}
