package main

import "github.com/prakashpandey/vegadb/internal/base/mutant"

// entry is a mutant with the tests that should find it. Simulated clusters are used for all mutants for
// which package world has a configuration.
type entry struct {
	bug   mutant.Bug
	what  string
	where string
	// pkg and test are the package and the name of a test that finds it.
	pkg, test string
	// If groups is true, random histories of a single group (package replica) are used too. They have more
	// leader transfers and restarts during a lease than simulated clusters.
	groups bool
}

var catalogue = []entry{
	{mutant.EarlyAck, "records are acknowledged, to clients and to the leader, before they are durable", "replica `Host.respond`",
		"cluster/replica", "TestNothingIsAcknowledgedWhileAMajorityOfDisksStalls", false},
	{mutant.SkippedFsync, "the log's fsync is left out", "wal `Log.syncSegment`",
		"storage/wal", "TestNothingPromisedIsLostInACrashAtAnyBoundary", false},
	{mutant.LocalRead, "a leader's own state is served as a linearizable read", "replica `Host.Read`",
		"cluster/replica", "TestACutOffLeaderNeitherCommitsNorConfirmsReads", false},
	{mutant.LeaseFirst, "a lease is checked before the value is read, and not after it", "replica `LeaseHolds`",
		"node", "TestALeaseIsCheckedAfterTheValueIsRead", false},
	{mutant.LeaseInHandover, "a leader keeps its lease while it hands over", "replica `Host.Transfer`",
		"cluster/replica", "TestNoLeaseIsTakenInATermInWhichLeadershipWasToBeHandedOver", true},
	{mutant.VoteAfterRestart, "a replica that has just started gives its vote", "replica `Raft.acceptable`",
		"cluster/replica", "TestAReplicaThatHasJustStartedGivesNoVote", true},
	{mutant.NaiveSwap, "voters are replaced without a joint configuration", "replica `Raft.change`",
		"cluster/replica", "TestWhileVotersAreReplacedAnEntryNeedsBothMajorities", false},
	{mutant.RetryWithoutSession, "a repeated write is executed again", "replica `Group.Apply`",
		"cluster/replica", "TestIncrementsRetriedThroughFaultsCountOnce", false},
	{mutant.UnsyncedSnapshot, "a snapshot is published before it is durable", "snapshot `fileWriter.finish`",
		"storage/snapshot", "TestACrashLeavesTheOldSnapshotOrTheNew", false},
	{mutant.LogTruncatedFirst, "the log is truncated before a snapshot holds what it says", "wal `Log.pinned`",
		"storage/wal", "TestTruncateFollowsTheFloors", false},
	{mutant.NoChecksum, "checksums of the log's batches are not compared", "wal `verifyBatch`",
		"node", "TestAFlippedBitInTheLogIsRefusedAndNamed", false},
	{mutant.LocalExpiry, "what has expired by a node's own clock is removed", "store `Table.Sweep`",
		"storage/store", "TestSweepAgreesWithTheLogsTime", false},
	{mutant.LongLease, "a leader believes in its lease for ten times as long", "replica `Host.leaseMs`",
		"cluster/replica", "TestALeaseEndsBeforeAVoterForgetsTheLeader", true},
	{mutant.RepeatAsNew, "a client repeats a write whose reply was lost as if it were another one", "retry `State.Resend`",
		"retry", "TestNothingIsExecutedTwice", false},
	{mutant.StaleBackup, "a backup of a partition is of any snapshot that there is", "node `staleForBackup`",
		"node", "TestAnImageForABackupIsNotOlderThanItsBeginning", false},
	{mutant.UnsyncedBackup, "a backup is called complete before it is durable", "backup `taker.receiveOnce`",
		"tools/backup", "TestAPowerCutLeavesACompleteBackupOrNone", false},
	{mutant.HalvedBatch, "the writes of a batch are shown before all of them are done", "command `Applier.several`",
		"command", "TestNobodyGetsAtABatchBeforeAllOfItIsDone", false},
	{mutant.SkippingScan, "a page of a scan ends behind entries that it does not show", "store `shard.scanSegment`",
		"storage/store", "TestScanSeesWhatStaysWhileTheTableGrowsAndShrinks", false},
	{mutant.NoPreVote, "a replica stands for election without asking first whether it could win", "replica `Host.raftConfig`",
		"cluster/replica", "TestAReplicaThatHearsNobodyKeepsItsTerm", false},
	{mutant.EarlyRead, "a read shows a write that is not durable yet", "node `Partition.Found`",
		"server", "TestNoReplyShowsAWriteBeforeItIsDurable", false},
	{mutant.MovedWrite, "a partition executes a write of a slot that it has given away", "replica `Group.Apply`",
		"cluster/replica", "TestAGroupRefusesTheSlotsThatItHasGivenAway", false},
	{mutant.MovedRead, "a partition returns a value whose slot it has given away", "ring `Keeps`",
		"cluster/ring", "TestAReadThatTheSlotHasLeftIsRefused", false},
	{mutant.UncheckedCommit, "a transaction is executed although a watched key has changed", "command `Applier.several`",
		"cluster/replica", "TestAnEntryWithARepeatedWriteIsNotExecuted", false},
	{mutant.RepeatedScript, "a script whose reply was lost is executed again", "replica `Group.Apply`",
		"cluster/replica", "TestAnEntryWithARepeatedWriteIsNotExecuted", false},
	{mutant.ForgottenReply, "a pop whose reply was lost gets an empty one", "replica `outcome.replay`",
		"cluster/replica", "TestAnEntryWithARepeatedWriteIsNotExecuted", false},
	{mutant.LargeReplyLost, "a job above 4 KiB is lost with the reply to its pop", "replica `Sessions.keepsLarge`",
		"cluster/replica", "TestSessions_StoreALargeReplyOrRefuseItsWrite", false},
	{mutant.StaleRank, "a member of a sorted set keeps its place when its score changes", "store `Collection.SetScore`",
		"storage/store", "TestAMemberMovesWithItsScore", false},
	{mutant.RepeatedDelivery, "a consumer group gives the same entries to several consumers", "command `group.advance`",
		"command", "TestRepliesAreRedissToTheLetter", false},
	{mutant.RepeatedMessage, "a message whose reply was lost is published again", "client `Client.publish`",
		"../client", "TestAMessageWhoseReplyIsLostIsNotSentAgain", false},
	{mutant.SecondCluster, "a node that has lost its disk serves a cluster of its own, although the old one expects it", "node `cluster.peerOfAnotherCluster`",
		"node", "TestALoneNodeAtTheAddressOfAnotherClustersNodeTakesNoWrites", false},
	{mutant.StuckClock, "a node's time never goes back, also after a wrong clock was corrected", "monoclock `Clock.raise`",
		"node", "TestAWrongClockHasNoEffectOnceItIsCorrected", false},
	{mutant.FollowerLimit, "a follower refuses an entry above its own limit", "wal `Log.AppendReserved`",
		"node", "TestNodesFollowALeaderThatAllowsLargerWrites", false},
	{mutant.FatalShortage, "too many open files count as a failure of the disk", "wal `Log.addSegment`",
		"storage/wal", "TestTooManyOpenFilesNeverEndTheLog", false},
	{mutant.QueuedHeartbeats, "heartbeats wait behind large values", "transport `Transport.SendUrgent`",
		"cluster/transport", "TestUrgentFramesDoNotWaitBehindOthers", false},
	{mutant.LeaderAgain, "a leader that could not commit is elected again at once", "replica `Host.pause`",
		"cluster/replica", "TestALeaderThatCannotCommitGivesUpItsGroupAndPausesLongerEachTime", false},
	{mutant.UntoldDamage, "a node with a damaged replica tells nobody, so nobody replaces it", "node `cluster.tellDamaged`",
		"node", "TestADamagedPartitionIsFilledByItsPeers", false},
	{mutant.EarlyVersion, "new messages are used before all nodes know them", "node `cluster.raiseVersion`",
		"node", "TestNodesOfTwoVersionsServeTogetherUntilAllSpeakTheNewerOne", false},
	{mutant.UncountedCopy, "a copy of a large collection counts no memory, although a restart needs it", "store `Stripe.PutCopy`",
		"server", "TestCopy_CountsTheMemoryThatARestartNeeds", false},
	{mutant.EvictsNewest, "eviction takes the newest keys first", "node `evictionPolicy.rank`",
		"node", "TestEviction_TakesTheKeysThatWereNotUsedForLongest", false},
	{mutant.ApplyStopsRaft, "heartbeats and other partitions wait while a long entry is applied", "node `shell.Apply`",
		"node", "TestLongEntry_DelaysOnlyItsOwnPartition", false},
}
