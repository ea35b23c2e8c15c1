package metadata

import (
	"errors"
	"slices"

	"github.com/anodekv/anode/internal/auth/perm"
)

// CheckNew returns an error if a node would bring a name or a zone into the cluster that breaks the
// rules for the names of users. Those that the metadata has stay valid. The zone may be empty.
func (d *Metadata) CheckNew(name, zone string) (err error) {
	if n, known := d.Node(name); !known || n.Removed {
		err = perm.CheckSpelling("node", name)
	}
	if zone != "" && !slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Zone == zone }) {
		err = errors.Join(err, perm.CheckSpelling("zone", zone))
	}
	return err
}
