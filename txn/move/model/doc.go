// Package model has only tests. They run a randomized model of how shards agree on the owners of
// slots after accepted losses of data. It shares no code with the product.
//
// A shard is the list of its states on disk, one for each op. A loss takes it back to any of them.
// Messages arrive late, twice or never, and each shard has its own, stale metadata. One number
// stands for the keys of a slot. The tests check that:
//
//   - no slot ever has two sure owners;
//   - every slot has an owner in the end, and every move ends;
//   - the keys of a slot survive, unless their last owner loses the op that stored them;
//   - one of these fails if any rule is left out.
//
// For a longer run, and for the story of what goes wrong without a rule:
//
//	go test ./txn/move/model -seeds 100000
//	go test ./txn/move/model -v -run EachRule/fence-asker
package model
