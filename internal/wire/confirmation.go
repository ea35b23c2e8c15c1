package wire

// Confirmation is the body of a [KindConfirm], in which View and Incarnation are zero, and of a
// [KindConfirmed]. So no answer is larger than its question. It has the layout of a [Noted].
type Confirmation struct {
	// Tag, Number and Asked are the client's. The answer echoes them.
	Tag, Number uint64
	Asked       Time
	// View and Incarnation describe the follower, after the question has arrived.
	View        View
	Incarnation Incarnation
}

// Append appends the encoding of c to dst.
func (c *Confirmation) Append(dst []byte) []byte {
	return (&Noted{ProposalID{c.Tag, c.Number, uint64(c.Asked)}, c.View, c.Incarnation}).Append(dst)
}

// ParseConfirmation decodes the result of [Confirmation.Append].
func ParseConfirmation(b []byte) (Confirmation, bool) {
	n, ok := ParseNoted(b)
	return Confirmation{n.Client, n.Seq, Time(n.Hash), n.View, n.Incarnation}, ok
}
