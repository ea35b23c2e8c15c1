// Package local has the earlier names of package shard/local.
//
// Deprecated: Use github.com/anodekv/anode/shard/local.
package local

import (
	"github.com/anodekv/anode/shard/local"
)

// Earlier names of types.
//
// Deprecated: Use the names on the right.
type (
	Cluster = local.Cluster
	Config  = local.Config
	Keys    = local.Keys
)

// Start is an earlier name.
//
// Deprecated: Use [local.Start].
var Start = local.Start
