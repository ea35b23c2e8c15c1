// Package backup copies the journals of nodes, and makes dumps of a cluster at any point in time
// from them (point-in-time recovery).
//
// # What belongs to a time
//
// A transaction belongs to time T if its commit time is T or earlier. So a command on one shard
// counts if it left the shard's clock at T or earlier: the clock after the command decides. The
// commit time of a transaction over several shards is that of its latest vote, and the same in all
// of them. So all shards agree about every transaction, although their clocks differ.
//
// # Which times a directory has
//
// [Archive.Times] answers that for all commands. Each journal consists of runs without a gap, and
// each run of pieces in which the shard's slots stay the same. A time can be restored if the pieces
// that cover it give all slots an owner, and no earlier vote lacks its outcome. A run that begins
// with a checkpoint inherits the open votes in it.
//
// # Times of day
//
// A commit time is the time of day, unless clocks were wrong. After they were ahead, a shard's
// clock nearly stands still. So the end of a backup is a commit time, which may be in the future.
// For a time of day, each log shows where the wall clocks passed it. T is a commit time that is
// after the writes before these places, and before the writes after them. If there is none, or if
// the clocks were wrong at that very time, the time of day is refused.
//
// # Prepared transactions
//
// At T, one shard may have applied a commit that another one has not seen yet. There the
// transaction is prepared. Its outcome is read from the later part of the same shard's log, and its
// writes count if it committed at T or earlier. The other shards are not asked, because they may
// have forgotten the transaction: a shard whose clock is behind forgets it "before" T.
//
// If the log ends before the outcome, nobody can tell. Then T is too late for this backup, and the
// last possible time is just before the vote. A shard settles its transactions within a second, so
// a backup can be used up to a moment before its end.
//
// The shard of a hot key commits at once, as the last participant. The other shards abort if a
// power loss takes that commit, and the backup may be of the only disk that has it. So it counts
// when the leader has logged that f+1 disks have it, or when the next generation has it.
//
// # Moves of slots
//
// Each slot comes from the shard that owned it at T by its own log. Between the source's release
// and the target's last load nobody owns it or writes to it. Then it comes from the source,
// if the target's log shows that it has not taken the slot yet. Of two such sources the later one
// counts. A shard that has lost data and is unsure of its slots gets only those that no other shard
// claims.
//
// So a shard whose backup lacks T is no error by itself. A slot without an owner is one.
//
// # Power losses
//
// After a power loss, shards remove transactions that another shard has lost (coordinated
// rollback). No dump has them:
//
//   - For the time of the first of them and later, the log from before the power loss is not used.
//     The state after the rollback is that of all times until then.
//   - If the backup of a shard ends before its rollback, nobody can tell what it would have
//     removed. Then the last time is that of the last entry before anything was lost.
package backup
