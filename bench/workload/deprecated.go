package workload

// Dealer is an earlier name.
//
// Deprecated: Use [Generator].
type Dealer = Generator

// Dealer is an earlier name.
//
// Deprecated: Use [Workload.Generator].
func (w *Workload) Dealer(client int) *Generator { return w.Generator(client) }
