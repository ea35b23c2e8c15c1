// Package fastpath has the fast path of reads, and the rule that chooses a path for reads and
// commits.
//
// On the slow path, a leader gets a request, asks its followers, and answers. On the fast path, the
// client asks the followers while it asks the leader, which saves a round trip. Package tapir does
// that for commits.
//
// The leader answers such a read at once, and names its [Terms]. The client uses the answer when f
// of its [Followers] have named the same view. Then a majority was in that view after the call had
// begun, so no later view had served before it. No clock takes part in this argument.
//
// A transaction uses the answer at once, and keeps a [Doubt] until its end.
//
// A [Span] shows that several confirmed answers were true at one moment, and a [Window] that they
// belong to one consistent state. A [Rule] chooses the path.
//
// The leader's kernel can answer reads, too. The package has what a leader and its clients say to
// each other about these reads ([Offer]), and the client's rule for using them. Package
// internal/wire/readcache has the frames and the table.
//
// The package is pure.
package fastpath
