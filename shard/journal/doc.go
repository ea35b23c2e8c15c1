// Package journal keeps the log of one replica on disk, so that a restart keeps the data.
//
// # Where a record can be
//
// A replica writes one stream of records. A position in it is a number of bytes, and only rises.
// A record passes through up to five places:
//
//	                      replica
//	                         |
//	                       Append
//	                         v
//	+--------+  replica  +------+      writer      +----------+ replaced by +------------+
//	| kernel |---------->| ring |----------------->| segments |------------>| checkpoint |
//	+--------+  (async)  +------+                  +----------+             +------------+
//	                         |                          ^
//	                         |      +----------+        |
//	                         +----->| node log |--------+
//	                         (sync) +----------+ Drain, at the next start
//
//	place       what it is                                 survives
//	kernel      entries that the offload has acknowledged  the process (pinned.go)
//	ring        memory with the newest part of the stream  async: the process; sync: nothing
//	node log    files that all journals of the node share  a power loss
//	segments    the files of this journal                  a power loss
//	checkpoint  the state after the older records          a power loss
//
// With durability async the ring is shared: it is a file in shared memory, and a record counts as
// soon as it is there. With sync the ring is private memory, and a record counts when the node log
// or a segment has it. In both cases a goroutine, the writer, copies the stream from the ring into
// the segments. Only then is its room in the ring free again.
//
// The replica's goroutine copies records into the ring and never waits for a disk. If the disk is
// too slow, [Journal.Append] returns [ErrFull].
//
// # Positions
//
//	covered             synced          logged           end      begin + size
//	   |--- in segments ---|-- node log --|-- ring only --|--- free ---|
//	                     begin <-------- in the ring ---->|
//
// These positions say where each part of the stream is:
//
//   - covered is where the stream continues the newest checkpoint. A checkpoint counts only when
//     the segments have the records that restate the rest of the log.
//   - synced is the end of the segments, and begin is the start of the ring. The writer sets both
//     to the same position after each write, begin first.
//   - logged is the end of what the node log has made durable. It stays behind synced while the
//     journal writes its segments itself, so the later of the two is what a power loss leaves.
//   - end follows the last record. It is at most the size of the ring beyond begin.
//
// The code asserts these orders where a position advances (order.go).
//
// # Records
//
// An entry extends the log. When the replica enters a view, a part of its log may be replaced. The
// new entries are staged, and count only when the enter record follows. So the change counts as a
// whole or not at all. An entry that is larger than the ring is staged, too, in several parts.
//
// A proposal that a follower has recorded (see paxos/proposals.go) has a record, and so has its
// end. When the replica enters another view, all end.
//
// # Segments
//
// A segment consists of batches of up to 1 MiB. A batch begins at a new block, so no write touches
// a block that holds synced data. Its header names the journal, the segment, the incarnation, the
// position in the stream, and the checksum of the batch before.
//
// Each write is synced before the next one begins. It has one batch, or with a shared ring several.
// The header of a batch says whether it is the first one of its write.
//
// A segment counts up to the position where the next one begins. This is how a process drops a torn
// tail, and how it retries a failed write: it begins a new segment at an earlier position. No batch
// is ever written again in the same segment, because after a failed sync the system may regard data
// as written that is not. Every process begins a new segment, too. A file grows in steps that
// double, unless the disk is short of space, and not ahead of its records during a start or a stop.
//
// # The node log
//
// Without a shared ring, the journals of a node share their synced writes. A [NodeLog] takes the
// newest part of each stream as a piece (piece.go), and each journal writes its segments later. A
// record is durable when it and all earlier bytes of its stream are synced, in the node log or in a
// segment. Large amounts go only to the segments.
//
//   - The log reuses its files in laps, and never drops what no segment has (nodelog_lap.go).
//   - A marker says that a journal needs the log (marker.go).
//   - A start moves the pieces into the segments before it opens a journal (drain.go), also in the
//     place of damaged batches (merge.go). Each piece says how far its stream was durable, so the
//     start notices a journal that ends too early. It keeps the files that it cannot use
//     (unused.go).
//   - After a failed write, the journals write their segments at once, until the log has begun new
//     files (nodelog_repair.go).
//
// The log is damaged if a valid batch follows an invalid one, or if it has less than its manifest
// says. That may have taken a piece of any journal. So a journal is incomplete unless it has a
// piece behind the last damage, and gets all that this piece reports as durable. Each write has an
// empty piece for the journals that are idle (nodelog_roll.go).
//
// # Checkpoints
//
// A checkpoint is a file with the state after some op. The records behind it restate the view and
// the rest of the log, so that the checkpoint and the stream from there on are complete. The last
// two checkpoints are kept, and the stream since the older one. Older segments are reused, or
// removed after the state has shrunk (trim.go). After files were lost, and on a disk that is short
// of space (shed.go), the next checkpoint is the only one.
//
// # Restart
//
// [Open] loads the newest valid checkpoint, and then reads the stream from there. If a batch is
// invalid, it looks for the first batch of a later write:
//
//   - If there is one, the damage is corruption. Records are missing that the replica may have
//     acknowledged, so its state is incomplete.
//   - If there is none, it is a torn tail, which never counted as on disk. After a crash, later
//     damage to the last write looks the same, unless the file has become shorter. So the start
//     reports the bytes that it discards.
//
// The state is also incomplete if the files have less than the manifest says (manifest.go).
//
// If a snapshot has replaced the state, and there is no checkpoint since, the records behind it are
// of no use. If the replica has not acknowledged them, they are cut off like a torn tail. Otherwise
// the state is incomplete.
//
// Then the stream continues in the ring, if the last batch says that the ring is needed. If the
// ring is missing or does not fit, the host was restarted, and the state is incomplete. An
// incomplete state is recorded, and lasts until the replica enters a view again.
//
// # Members that lag
//
// An index in memory says where entries are in the stream, so that they can be read again for other
// members. A start builds it from the newest checkpoint on. See archive.go.
//
// # Lost files
//
// If files or the ring are removed while the replica runs, the stream continues in a new segment
// or ring, and a checkpoint replaces what is missing. See repair.go.
//
// What was acknowledged in the second before a check is only in memory until that checkpoint. The
// check can miss a truncated segment that later writes have made long again. The next start finds
// that damage. To refuse all writes in place of a repair would be safe, too. But if most nodes lost
// their files, nobody could take a dump, because that writes an entry to each shard.
//
// # System calls
//
// A shared ring is no mapped file on disk, because a copy into that can wait while the page is
// written back. The writer uses Linux's asynchronous I/O, because containers usually forbid
// io_uring. With a shared ring it writes four times in a loss window (beat.go), and up to four
// batches at once. An older version would take larger batches for damage.
package journal
