package keyfile

import "fmt"

// TransportVariable is the environment variable that says how clients reach the nodes.
const TransportVariable = "ANODE_TRANSPORT"

// CheckTransport returns an error for an unknown transport. The empty name stands for auto.
func CheckTransport(name string) error {
	switch name {
	case "", "auto", "udp", "tcp":
		return nil
	}
	return fmt.Errorf("transport %q: choose auto, udp or tcp", name)
}
