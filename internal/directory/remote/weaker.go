package remote

import (
	"fmt"

	"github.com/anodekv/anode/paxos/wire"
)

// WeakerError says that a node would send or serve in clear what all nodes of its cluster encrypt.
type WeakerError struct{ Own, Cluster wire.Encryption }

func (e *WeakerError) Error() string {
	return fmt.Sprintf("the cluster has encryption: %v, and this node has %v: set encryption: %[1]v, or --encryption %[1]v", e.Cluster, e.Own)
}
