package config

import (
	"errors"
	"io/fs"

	"github.com/anodekv/anode/internal/auth/perm"
	"github.com/anodekv/anode/txn/metadata"
)

// checkNames checks the name and the zone of this node, unless its cluster has stored them. Each
// node refuses only its own, so that a stored name keeps no other node from replacing its disk.
func (f *File) checkNames(found *findings) {
	file, stored := readStored(string(f.DataDir))
	shards, unread := storedShards(string(f.DataDir))
	asNew := new(metadata.Metadata).CheckNew(f.Node, f.Zone)
	switch {
	case f.Node == "": // it has been reported
	case stored:
		found.join(file.Metadata.CheckNew(f.Node, f.Zone))
	case len(shards) > 0, errors.Is(unread, fs.ErrPermission): // it has run, perhaps with these names
	case asNew != nil && f.joins():
		found.warn("the node can join only if its cluster has the name already: %v", asNew)
	case asNew != nil:
		found.add("%w; if the cluster has the name already, set join", asNew)
	default:
		for _, name := range f.names() {
			if err := perm.CheckSpelling("node", name); err != nil && name != "" {
				found.warn("a new cluster cannot begin with this file: %v", err)
			}
		}
	}
}
