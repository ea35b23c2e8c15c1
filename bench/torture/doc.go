// Package torture has the earlier names of package bench/lab/torture.
//
// Deprecated: Use github.com/anodekv/anode/bench/lab/torture.
package torture
