// Package route sends requests to the leaders of groups until they are answered.
//
// A [Sender] remembers for each group which replica leads it. It learns that from answers, from
// refusals, which name a newer view, and from silence. It repeats unanswered requests with
// exponential back-off, except while the leader still answers earlier ones. Clients use it for
// their shards. A leader uses it to ask other groups about transactions.
//
// The owner tells the sender how many replicas a group has, and the sender tells the owner when to
// ask whether that has changed, see [Sender.AskDirectory].
//
// The package does not know what a request means. The caller matches answers with requests and
// calls [Sender.Stop] when one is answered. Time comes in as an argument, and requests go out
// through [Config.Out].
package route
