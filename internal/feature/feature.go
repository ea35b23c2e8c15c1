// Package feature has the table of all feature levels. A level is the version of what log entries
// mean. A shard takes it when all of its members know it.
//
// No other package has the number of a level, or another name for it. For a new one, add a row here
// and in docs/upgrading.md, and raise [Newest].
//
// A shard serves only from [Oldest] on. The levels below it are for the replay of stored entries
// (package participant), and for the raise to [Oldest] (package rollback). No other code needs
// them.
package feature

import "github.com/anodekv/anode/internal/wire"

// The levels, each with all that it brings. Logs and snapshots have the numbers, which never
// change.
const (
	// First is the level with which a shard begins.
	First wire.Level = 1
	// Rollback lets shards remember their recent commits, and roll back together after a loss.
	Rollback wire.Level = 2
	// Proposals lets each new leader merge the recorded proposals. Commits in one round trip need
	// that of every member, because any of them can lead next.
	Proposals wire.Level = 3
	// Operations lets shards evaluate additions, appends and conditional writes.
	Operations wire.Level = 4
	// Expiry brings keys that expire, and reserved keys. Snapshots have the history for watches,
	// and the clock follows the stamps of clients.
	Expiry wire.Level = 5
	// XXH3 is the hash of large commands and values from this level on.
	XXH3 wire.Level = 6
	// Disks lets all members report what their disks hold. A time to live counts by the steady
	// clock.
	Disks wire.Level = 7
	// Parts gives each part of a merged transaction its own stamp. Members know [wire.FlagSilent],
	// and so acknowledge a burst of entries once. They take entries that travel in pieces.
	Parts wire.Level = 8
	// Members lets the members of a shard change.
	Members wire.Level = 9
	// Users brings user records and permissions. Redis servers store streams, indexes of sorted
	// sets, and databases.
	Users wire.Level = 10
	// Large brings larger values and transactions.
	Large wire.Level = 11
	// Slots lets hash slots move between shards.
	Slots wire.Level = 12
	// Sums lets the parts of a merged transaction add to one key. A refused transaction raises the
	// low-water mark, and a Sweep passes over any number of locked keys. Redis servers store long
	// fields and members.
	Sums wire.Level = 13
	// Whole means that all shards have Disks on disk, so that no power loss takes a part of a
	// transaction. The low-water mark can pass an unfinished transaction, and an addition gives its
	// expiry to a key that it creates.
	Whole wire.Level = 14
	// Turns lets a Sweep spare the keys of turns, and a turn have more than 128 ranges. Followers
	// answer the questions of clients, so that reads take one round trip.
	Turns wire.Level = 15
	// HotKeys lets the last participant of a transaction commit at once, an addition have bounds,
	// and a Sweep name its keys. Leaders hand announced values on.
	HotKeys wire.Level = 16
	// Withdraw lets a client withdraw a vote until transaction recovery has made it binding.
	Withdraw wire.Level = 17
	// Gate lets a restore close a shard to other clients. Followers note when they record a
	// proposal, and a new leader merges it with that time. A transaction can require a version.
	Gate wire.Level = 18
	// Shared lets the frames of several shards share a datagram, and so lets leaders gather. It
	// changes no entry.
	Shared wire.Level = 19

	// Oldest is the oldest level at which a shard serves. Its leader raises a lower one first.
	Oldest = Gate
	// Newest is the newest level that this version of the program knows.
	Newest = Shared
	// LastRelease is the newest level of the last release.
	LastRelease = Gate
)
