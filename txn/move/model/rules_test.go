package model

// A rule is a part of the protocol that a run can leave out.
type rule string

const (
	// At a loss, the shard learns of any plan, of all shards, and whether it is removed.
	freshMetadata rule = "fresh-directory"
	// A copy that has retired never becomes unsure.
	retiredStaysSure rule = "retired-stays-sure"
	// An unsure shard refuses batches.
	unsureTakesNothing rule = "unsure-takes-nothing"
	// Only the metadata entry of a removed target can replace its reply.
	finishByReply rule = "finish-by-reply"
	// A source takes back what a removed target has not taken.
	takeBack rule = "take-back"
	// A Survey fences the asker's attempts of older generations.
	fenceAsker rule = "fence-asker"
	// It drops the copy from such an attempt.
	dropCopy rule = "drop-copy"
	// It voids the asker's earlier replies, and a Finish that follows from them.
	voidFinish rule = "void-finish"
	// It voids an Own that is proposed.
	voidOwn rule = "void-own"
	// It voids the answers that the shard has collected.
	voidRounds rule = "void-rounds"
	// Only the first Survey of a generation does so.
	voidOnce rule = "void-once"
	// An answer counts only in the round that has asked for it.
	freshAnswers rule = "fresh-answers"
	// The asker also asks the shards that only others know.
	countShards rule = "count-shards"
	// Two rounds must show the same versions.
	twoRounds rule = "two-rounds"
	// They must also show the same released moves, because Finish changes no version.
	sameReleased rule = "same-released"
	// Unsure shards decide in the order of their numbers.
	lowerFirst rule = "lower-first"
	// Slots that a sure shard has released wait for their target.
	releasedIsNotFree rule = "released-is-not-free"
	// A move counts as taken if another shard owns one of its slots.
	takenByOwner rule = "taken-by-owner"
	// So it does if another shard has released one.
	takenByRelease rule = "taken-by-release"
	// That Release must be the later one.
	onlyLaterRelease rule = "only-later-release"
	// Later claims of unsure shards count, too.
	takenByCopy rule = "taken-by-copy"
	// Own records such a move as taken.
	recordTaken rule = "record-taken"
	// A free slot goes to a copy that owns it.
	heirOwns rule = "heir-owns"
	// Or it goes to a copy that has released it.
	heirReleased rule = "heir-released"
	// The latest claim of either kind wins.
	latestClaim rule = "latest-claim"
	// A copy without keys has a claim if its slots have ever changed.
	emptyCopyCounts rule = "empty-copy-counts"
	// Otherwise it has none.
	blankCopyYields rule = "blank-copy-yields"
	// Without a claim, the metadata decides.
	heirByEntry rule = "heir-by-fact"
	// The last unsure shard gets the rest.
	heirOfRest rule = "heir-of-rest"
	// Own fences all attempts from before the answers.
	fenceOthers rule = "fence-others"
	// Own passes the clocks of all answers.
	passClocks rule = "pass-clocks"
	// Own ends the moves of the copy.
	endMoves rule = "end-moves"
)

// firstSeeds says where the search for a failure without each rule begins. If the model changes,
// the search takes longer, and the test prints the new seeds with -v.
var firstSeeds = map[rule]int{
	freshMetadata:      0,
	retiredStaysSure:   5785,
	unsureTakesNothing: 29,
	finishByReply:      145,
	takeBack:           217,
	fenceAsker:         197,
	dropCopy:           86,
	voidFinish:         34,
	voidOwn:            588,
	voidRounds:         1779,
	voidOnce:           1,
	freshAnswers:       1267,
	countShards:        316,
	twoRounds:          184,
	sameReleased:       2417,
	lowerFirst:         2,
	releasedIsNotFree:  4,
	takenByOwner:       93,
	takenByRelease:     1911,
	onlyLaterRelease:   839,
	takenByCopy:        258,
	recordTaken:        93,
	heirOwns:           2,
	heirReleased:       12,
	latestClaim:        285,
	emptyCopyCounts:    30,
	heirOfRest:         2,
	fenceOthers:        259,
	passClocks:         2,
	endMoves:           0,
}
