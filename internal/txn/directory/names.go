package directory

import (
	"errors"
	"slices"

	"github.com/anodekv/anode/internal/access/rights"
)

// CheckNew returns an error if a node would bring a name or a zone into the cluster that breaks the
// rules for the names of users. Those that the directory has stay valid. The zone may be empty.
func (d *Metadata) CheckNew(name, zone string) (err error) {
	if n, known := d.Node(name); !known || n.Removed {
		err = rights.CheckSpelling("node", name)
	}
	if zone != "" && !slices.ContainsFunc(d.Nodes, func(n Node) bool { return n.Zone == zone }) {
		err = errors.Join(err, rights.CheckSpelling("zone", zone))
	}
	return err
}
