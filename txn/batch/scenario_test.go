package batch

import (
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// scenarios lists each scenario with the mutants that it must catch.
var scenarios = []struct {
	name    string
	play    func()
	catches []string
}{
	{"reads share requests", readsShareRequests, nil},
	{"linearizable reads stay apart", linearizableReadsStayApart, []string{"shares-any-read"}},
	{"reads join no request that has left", readsJoinNoRequestThatHasLeft, []string{"joins-sent-read"}},
	{"views are judged by their own keys", viewsAreJudgedByTheirOwnKeys, []string{"shared-view-unchecked", "shared-absent-unchanged"}},
	{"two answers are two moments", twoAnswersAreTwoTimestamps, []string{"one-shard-one-moment"}},
	{"locked keys delay only their callers", lockedKeysDelayOnlyTheirCallers, []string{"skipped-is-absent", "locked-not-skipped"}},
	{"slow shards keep their batches", slowShardsKeepTheirBatches, nil},
	{"views rely on what was known before", viewsRelyOnWhatWasKnownBefore, []string{"known-too-late"}},
	{"views distrust another generation", viewsDistrustAnotherGeneration, []string{"shared-rollback-unvalidated"}},
	{"contended keys are read in turn", contendedKeysAreReadInTurn, []string{"contended-not-skipped"}},
	{"large values are read alone", largeValuesAreReadAlone, nil},
	{"reads are cancelled alone", readsAreCancelledAlone, nil},
	{"refused reads fail alone", refusedReadsFailAlone, nil},
	{"transactions are merged", transactionsAreMerged, nil},
	{"withdrawn parts are returned once", withdrawnPartsAreReturnedOnce, []string{"withdrawn-part-resent"}},
	{"transactions can be kept apart", transactionsCanBeKeptApart, nil},
	{"common keys are not merged", commonKeysAreNotMerged, []string{"merges-common-key"}},
	{"read keys are common keys", readKeysAreCommonKeys, []string{"merges-common-read"}},
	{"participants must be the same", participantsMustBeTheSame, []string{"merges-any-shards"}},
	{"conflicts go to their callers", conflictsGoToTheirCallers, []string{"conflict-for-all"}},
	{"only final votes send again", onlyFinalVotesSendAgain, []string{"resent-before-final"}},
	{"own locks are no conflict", ownLocksAreNoConflict, []string{"own-locks-conflict"}},
	{"locks delay only their writers", locksDelayOnlyTheirWriters, []string{"merged-waits-long"}},
	{"read locks are no conflict", readLocksAreNoConflict, []string{"lock-is-conflict"}},
	{"parts learn of a shard that is gone", partsLearnOfAShardThatIsGone, nil},
	{"keys are sent once", keysAreSentOnce, nil},
	{"refusals go to their callers", refusalsGoToTheirCallers, []string{"refusal-for-all"}},
	{"denials go to their callers", denialsGoToTheirCallers, []string{"denial-is-conflict"}},
	{"denied reads fail alone", deniedReadsFailAlone, []string{"denial-is-repeated"}},
	{"a commit is never denied", aCommitIsNeverDenied, []string{"refusal-is-denial"}},
	{"prepared transactions end whole", preparedTransactionsEndWhole, []string{"inquiry-without-credential"}},
	{"revoked clients open no session", revokedClientsOpenNoSession, []string{"denied-session-is-repeated"}},
	{"strangers learn no outcome", strangersLearnNoOutcome, nil},
	{"unknown outcomes are not sent again", unknownOutcomesAreNotSentAgain, []string{"unknown-sent-again"}},
	{"callers leave alone", callersLeaveAlone, []string{"leaver-cancels-all", "leaver-told-cancelled"}},
	{"callers that left are not sent again", callersThatLeftAreNotSentAgain, []string{"leaver-sent-again"}},
	{"the last caller cancels", theLastCallerCancels, nil},
	{"some transactions go alone", someTransactionsGoAlone, nil},
	{"requests fit into datagrams", requestsFitIntoDatagrams, nil},
	{"calls wait for room", callsWaitForRoom, nil},
	{"calls leave in their turn", callsLeaveInTheirTurn, nil},
	{"large values share a train, and small ones a packet", largeValuesShareAGSOBatch, nil},
	{"contention ends sharing", contentionEndsSharing, []string{"conflicts-ignored"}},
	{"skipped keys show contention", skippedKeysShowContention, []string{"skips-ignored"}},
	{"contention is forgotten", contentionIsForgotten, nil},
	{"slow calls are not under way", slowCallsAreNotUnderWay, []string{"slow-is-under-way"}},
	{"calls stay in their layout", callsStayInTheirLayout, []string{"call-changes-layout"}},
	{"moving keys delay only their callers", movingKeysDelayOnlyTheirCallers, []string{"moving-key-is-shared"}},
	{"additions pass together, each with its own sums", additionsPassTogether, []string{"parts-add-to-one-value"}},
	{"additions with another common key stay apart", clashingAdditionsStayApart, []string{"counted-keys-clash"}},
	{"an addition that is cancelled before its turn is not sent", cancelledAdditionIsNotSent, nil},
	{"a caller that hangs keeps its turn for its length", turnEndsAfterItsLength, []string{"turn-not-renewed", "turn-without-length"}},
	{"a turn that waits for a shard that is down frees the others", outageFreesOtherShards, []string{"turn-outlasts-outage"}},
	{"a client whose answers are all late repeats later", lateAnswersDelayRepeats, []string{"congestion-ignored"}},
}

func TestScenarios(t *testing.T) {
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			if wrong := mutant.Complaint(s.play); wrong != "" {
				t.Error(wrong)
			}
		})
	}
}
