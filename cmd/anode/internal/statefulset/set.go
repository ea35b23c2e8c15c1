// Package statefulset relates the nodes of a cluster to the pods of a StatefulSet of Kubernetes.
// Each node has the name of its pod, so nothing here needs the API of Kubernetes.
package statefulset

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/anodekv/anode/cmd/anode/internal/overview"
)

// Set is a StatefulSet. Its pods are called Name-0, Name-1, and so on.
type Set struct {
	Name string
	// Pods is how many it is to have.
	Pods int
}

func (s Set) pod(ordinal int) string { return fmt.Sprintf("%s-%d", s.Name, ordinal) }

// Surplus returns the nodes whose pods have to go. Nodes with other names are not the set's.
func (s Set) Surplus(c *overview.Cluster) (names []string) {
	for i := range c.Nodes {
		name := c.Nodes[i].Node
		ordinal, err := strconv.Atoi(strings.TrimPrefix(name, s.Name+"-"))
		if err == nil && ordinal >= s.Pods && name == s.pod(ordinal) {
			names = append(names, name)
		}
	}
	return names
}

// Drained returns the nodes that are drained although their pods stay, as after an upgrade that was
// given up.
func (s Set) Drained(c *overview.Cluster) (names []string) {
	for ordinal := range s.Pods {
		if n := c.Node(s.pod(ordinal)); n != nil && n.Drained {
			names = append(names, n.Node)
		}
	}
	return names
}

// Pending returns what Kubernetes has yet to bring about, or nil. A surplus node has to end before
// it is removed. Otherwise its pod would restart it, and it would join again.
func (s Set) Pending(c *overview.Cluster) error {
	for ordinal := range s.Pods {
		switch n := c.Node(s.pod(ordinal)); {
		case n == nil:
			return fmt.Errorf("%s has not joined", s.pod(ordinal))
		case !n.Ready:
			return fmt.Errorf("%s is not ready", n.Node)
		}
	}
	for _, name := range s.Surplus(c) {
		if c.Node(name).Error == "" {
			return fmt.Errorf("%s still runs", name)
		}
	}
	return nil
}
