package sim

import (
	"slices"

	"github.com/anodekv/anode/internal/feature"
	"github.com/anodekv/anode/paxos"
	"github.com/anodekv/anode/shard/replica"
)

// Situations of snapshots.
const (
	imageToFollower    = "snapshot to a normal follower"
	imageInViewChange  = "snapshot in a view change"
	imageInRecovery    = "snapshot in a recovery"
	imageAbandoned     = "snapshot abandoned"
	viewWithoutEntries = "leader whose log begins with a snapshot"
)

const levelRaised = "feature level raised"

// Situations of withdrawals.
const (
	withdrawnByClient = "transaction withdrawn by its client"
	withdrawnVote     = "vote withdrawn in a log"
)

// Situation is a rare event. If many seeds do not produce it, they do not test it.
type Situation struct {
	Name string
	// Seeds is the number of seeds after which the situation must have occurred.
	Seeds int
}

const (
	always = 30
	enough = 60
	soon   = 300
	late   = 10_000
)

// Situations lists all situations except those that the kernel programs count; with loss, the
// situations of [RunLoss].
func Situations(loss bool) (all []Situation) {
	if loss {
		return within(always, sawLoss, forgotten, lostWhilePrepared, settledLost, kernelAfterLoss)
	}
	return slices.Concat(workloadSituations(), within(soon,
		imageToFollower, imageInViewChange, imageInRecovery, imageAbandoned, imagePrepared, viewWithoutEntries,
		viewSkipped, viewPrepared, viewSilent, levelRaised, largeValue, largeUpgraded,
		narrowLost, narrowFound, narrowJoined,
		promiseWithheld, clusterBootstrapped, formedAgain, recovered, returned, recoveryView, recoveryMet, recoveryTogether,
		diedSending, diedUnanswered, diedCommitting, diedIdle,
		recoveries, settledCommits, settledAborts, refusedLate, forgottenAgreed, sessionsExpired,
		strangerForged, operationDone, fastCommit, earlyMerged, commitDelayed,
		savedStart, savedIncomplete, savedAll, savedCheckpoint, savedUnsynced, diskLags, diskLagsMany,
		savedTorn, savedPinned, savedProposal, journalFull, powerAll, diskCorrupt, diskRemoved,
		archiveRead, archiveDamaged, archiveRemoved, keysDropped,
		keyExpired, keyRenewed, keySeenGone, keyUsedLate, stepLogged, livedItsTime, watchedInTurn,
		watchCommit, watchCompared, watchSameTime, watchExpired, watchResumed, watchTooOld, watchClock,
		turnUsed, turnResent, turnHeld, turnDied, heldWrote, clientClosed, lockWaited, lockLost,
		readOnlyOneRound, readOnlyValidated, readOnlyInSteps, scanOneRound, readByClient, readDeposed, attemptJudged,
		sharedRead, sharedSkipped, mergedCommit, mergedAcross, mergedSum, mergedResent, mergedLeft, mergedAsked,
		lastCommit, pipelinedCommit, withdrawnByClient, withdrawnVote, olderLevelRun,
		loopShared, loopSplit, memberDetour, requestDetour, detourPassed,
		readByLease, readByRound, pastRead, pastReread, pastScan, pastOwn, pastTimestamp, pastTooOld, pastAbandons,
		kernelAlone, kernelFencedBetween, kernelFenceFound, kernelGapResumed, kernelFullResumed, kernelSwitched, kernelDetached,
		kernelClaimed, kernelClaimLost, kernelPlain, kernelStored, kernelRecorded, kernelCounted, kernelBroadcast, kernelFences, kernelExhausted,
	), within(late, bootstrappedLate, viewDeposed, viewVoteFound))
}

// PowerSituations lists the situations of [RunPowerLoss].
func PowerSituations() []Situation {
	return slices.Concat(within(always, sawLoss, coldStart, wholeKept), within(100, powerPartial, powerApart, writeLost),
		within(soon, coldWithout, servedAlone, coldMerged, powerAll, powerSync, powerRecovering, powerForming, powerElecting, powerHung,
			outageSeconds, outageMinutes, wholeLost, fastCommit, diedSending, settledCommits, settledAborts, kernelStored,
			sharedRead, mergedCommit, mergedAcross, mergedResent, lastCommit, pipelinedCommit, halfLost,
			withdrawnByClient, withdrawnVote, olderLevelRun))
}

// accessSituations lists the situations of runs with access control.
func accessSituations(m Mode) []Situation {
	all := within(always, encryptedFrame, encryptedAgain, userNarrowed, userWidened, userRotated, userRevoked,
		callRead+deniedCall, callScan+deniedCall, callCommit+deniedCall, deniedAcross, allowedRacing, forgedName, forgedSession)
	all = append(all, within(enough, callWatch+deniedCall, callSetUser+deniedCall, deniedRevoked, fastCommit, kernelStored, kernelRecorded)...)
	all = append(all, within(soon, clearFrame, loginLate, loginRevoked, userMissed, userElecting, deniedMerged, pinnedOpened, pinnedEntry, pinnedProposal)...)
	switch {
	case m.Power:
		all = append(all, within(always, userOutlived)...)
	case !m.Loss: // the other runs are too short for a whole roll
		all = append(all, within(enough, loginAgain, keysChanged, modeChanged)...)
		all = append(all, within(soon, allowedEarly)...)
	}
	if m.Changes {
		all = append(all, within(enough, userMoving)...)
	}
	return all
}

func within(seeds int, names ...string) (all []Situation) {
	for _, name := range names {
		all = append(all, Situation{Name: name, Seeds: seeds})
	}
	return all
}

// countSituations counts the situations that one iteration of a replica shows.
func (c *cluster) countSituations(s *hosted, now *replica.State) {
	was := &s.seen
	if n := now.Snapshots.Restored - was.Snapshots.Restored; n > 0 {
		switch was.Status {
		case paxos.Normal:
			c.situations[imageToFollower]++
		case paxos.Changing:
			c.situations[imageInViewChange]++
		default:
			c.situations[imageInRecovery]++
		}
		if len(s.engine.Participant().Prepared()) > 0 {
			c.situations[imagePrepared]++
		}
		c.compareStates(s, now.Applied)
	}
	c.countViews(s, now)
	c.countEarly(s, now)
	if s.engine.Participant().Level() > was.Level && was.Level > 0 && was.Status == paxos.Normal {
		c.situations[levelRaised]++
		if c.plan.Large && c.plan.OlderLevel && was.Level < feature.Newest && s.engine.Participant().Level() >= feature.Newest {
			c.situations[largeUpgraded]++
		}
	}
	if n := now.Snapshots.Dropped - was.Snapshots.Dropped; n != 0 {
		c.situations[imageAbandoned] += int(n)
	}
	if now.Role.Serving && !was.Role.Serving && now.Base > now.Epoch.Base() {
		c.situations[viewWithoutEntries]++
	}
	if now.Snapshots.Wrong > 0 {
		c.w.fail("%v: a snapshot differs from its source", s)
	}
}
