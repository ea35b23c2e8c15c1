// Package route sends requests to the leaders of shards until they are answered.
//
// A [Sender] remembers for each shard which replica leads it. It learns that from answers, from
// refusals, which name a newer view, and from silence. It retransmits unanswered requests with
// exponential back-off, except while the leader still answers earlier ones. Clients use it for
// their shards. A leader uses it to ask other shards about transactions.
//
// The owner tells the sender how many replicas a shard has, and the sender tells the owner when to
// ask whether that has changed, see [Sender.AskMetadata].
//
// The package does not know what a request means. The caller matches answers with requests and
// calls [Sender.Stop] when one is answered. Time comes in as an argument, and requests go out
// through [Config.Out].
//
// A request whose answer is 20 ms later than usual is retransmitted only if a later one has been
// answered. If the leader answers nothing, the client retransmits a few requests as probes, and the
// rest after 500 ms at the latest. Otherwise each pause of a leader would multiply its work. An
// answer that waits for disks gets twice the time that such answers have taken recently.
//
// A view names its leader only together with the number of members. So until it knows them, a
// client stays with a replica that says that it leads, and otherwise tries one after the other.
// Then it retransmits its open requests at once. A leader that asks another shard about a
// transaction takes the members from its node's cluster metadata, whenever a question is refused or
// overdue.
package route
