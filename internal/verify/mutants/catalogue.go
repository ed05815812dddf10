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
		"cluster/replica", "TestGroup_NothingIsAcknowledgedWhileAMajorityOfDisksStalls", false},
	{mutant.SkippedFsync, "the log's fsync is left out", "wal `Log.syncSegment`",
		"storage/wal", "TestCrash_NothingPromisedIsLostInACrashAtAnyBoundary", false},
	{mutant.LocalRead, "a leader's own state is served as a linearizable read", "replica `Host.Read`",
		"cluster/replica", "TestGroup_CutOffLeaderNeitherCommitsNorConfirmsReads", false},
	{mutant.LeaseFirst, "a lease is checked before the value is read, and not after it", "replica `LeaseHolds`",
		"node", "TestLease_IsCheckedAfterTheValueIsRead", false},
	{mutant.LeaseInHandover, "a leader keeps its lease while it hands over", "replica `Host.Transfer`",
		"cluster/replica", "TestLease_NoLeaseIsTakenInATermInWhichLeadershipWasToBeHandedOver", true},
	{mutant.VoteAfterRestart, "a replica that has just started gives its vote", "replica `Raft.acceptable`",
		"cluster/replica", "TestLease_ReplicaThatHasJustStartedGivesNoVote", true},
	{mutant.NaiveSwap, "voters are replaced without a joint configuration", "replica `Raft.applyConfChange`",
		"cluster/replica", "TestRaft_WhileVotersAreReplacedAnEntryNeedsBothMajorities", false},
	{mutant.RetryWithoutSession, "a repeated write is executed again", "replica `Group.Apply`",
		"cluster/replica", "TestGroup_IncrementsRetriedThroughFaultsCountOnce", false},
	{mutant.UnsyncedSnapshot, "a snapshot is published before it is durable", "snapshot `fileWriter.finish`",
		"storage/snapshot", "TestCrash_LeavesTheOldSnapshotOrTheNew", false},
	{mutant.LogTruncatedFirst, "the log is truncated before a snapshot holds what it says", "wal `Log.pinned`",
		"storage/wal", "TestTruncate_FollowsTheFloors", false},
	{mutant.NoChecksum, "checksums of the log's batches are not compared", "wal `verifyBatch`",
		"node", "TestDamage_FlippedBitInTheLogIsRefusedAndNamed", false},
	{mutant.LocalExpiry, "what has expired by a node's own clock is removed", "store `Table.Sweep`",
		"storage/store", "TestSweep_AgreesWithTheLogsTime", false},
	{mutant.LongLease, "a leader believes in its lease for ten times as long", "replica `Host.leaseMs`",
		"cluster/replica", "TestLease_EndsBeforeAVoterForgetsTheLeader", true},
	{mutant.RepeatAsNew, "a client repeats a write whose reply was lost as if it were another one", "retry `State.Resend`",
		"retry", "TestRetry_NothingIsExecutedTwice", false},
	{mutant.StaleBackup, "a backup of a partition is of any snapshot that there is", "node `staleForBackup`",
		"node", "TestOpenBackups_ImageForABackupIsNotOlderThanItsBeginning", false},
	{mutant.UnsyncedBackup, "a backup is called complete before it is durable", "backup `taker.receiveOnce`",
		"tools/backup", "TestBackup_PowerCutLeavesACompleteBackupOrNone", false},
	{mutant.HalvedBatch, "the writes of a batch are shown before all of them are done", "command `Applier.several`",
		"command", "TestBatch_IsInvisibleUntilAllOfItIsDone", false},
	{mutant.SkippingScan, "a page of a scan ends behind entries that it does not show", "store `shard.scanSegment`",
		"storage/store", "TestScan_SeesWhatStaysWhileTheTableGrowsAndShrinks", false},
	{mutant.NoPreVote, "a replica stands for election without asking first whether it could win", "replica `Host.raftConfig`",
		"cluster/replica", "TestCandidate_ReplicaThatHearsNobodyKeepsItsTerm", false},
	{mutant.EarlyRead, "a read shows a write that is not durable yet", "node `Partition.Found`",
		"server", "TestDurability_NoReplyShowsAWriteBeforeItIsDurable", false},
	{mutant.MovedWrite, "a partition executes a write of a slot that it has given away", "replica `Group.Apply`",
		"cluster/replica", "TestSplit_GroupRefusesTheSlotsThatItHasGivenAway", false},
	{mutant.MovedRead, "a partition returns a value whose slot it has given away", "ring `Keeps`",
		"cluster/ring", "TestSlot_ReadThatTheSlotHasLeftIsRefused", false},
	{mutant.UncheckedCommit, "a transaction is executed although a watched key has changed", "command `Applier.several`",
		"cluster/replica", "TestSession_EntryWithARepeatedWriteIsNotExecuted", false},
	{mutant.RepeatedScript, "a script whose reply was lost is executed again", "replica `Group.Apply`",
		"cluster/replica", "TestSession_EntryWithARepeatedWriteIsNotExecuted", false},
	{mutant.ForgottenReply, "a pop whose reply was lost gets an empty one", "replica `outcome.replay`",
		"cluster/replica", "TestSession_EntryWithARepeatedWriteIsNotExecuted", false},
	{mutant.LargeReplyLost, "a job above 4 KiB is lost with the reply to its pop", "replica `Sessions.keepsLarge`",
		"cluster/replica", "TestSessions_StoreALargeReplyOrRefuseItsWrite", false},
	{mutant.StaleRank, "a member of a sorted set keeps its place when its score changes", "store `Collection.SetScore`",
		"storage/store", "TestCollection_MemberMovesWithItsScore", false},
	{mutant.RepeatedDelivery, "a consumer group gives the same entries to several consumers", "stream `group.advance`",
		"types/stream", "TestConformance_RepliesAreExactlyThoseOfRedis", false},
	{mutant.RepeatedMessage, "a message whose reply was lost is published again", "client `Client.publish`",
		"../client", "TestLostReply_MessageWhoseReplyIsLostIsNotSentAgain", false},
	{mutant.SecondCluster, "a node that has lost its disk serves a cluster of its own, although the old one expects it", "node `cluster.peerOfAnotherCluster`",
		"node", "TestBootstrap_LoneNodeAtTheAddressOfAnotherClustersNodeTakesNoWrites", false},
	{mutant.StuckClock, "a node's time never goes back, also after a wrong clock was corrected", "monoclock `Clock.raise`",
		"node", "TestClock_WrongClockHasNoEffectOnceItIsCorrected", false},
	{mutant.FollowerLimit, "a follower refuses an entry above its own limit", "wal `Log.AppendReserved`",
		"node", "TestLimits_NodesFollowALeaderThatAllowsLargerWrites", false},
	{mutant.FatalShortage, "too many open files count as a failure of the disk", "wal `Log.addSegment`",
		"storage/wal", "TestDescriptors_TooManyOpenFilesNeverEndTheLog", false},
	{mutant.QueuedHeartbeats, "heartbeats wait behind large values", "transport `Transport.SendUrgent`",
		"cluster/transport", "TestUrgentFrames_DoNotWaitBehindOthers", false},
	{mutant.LeaderAgain, "a leader that could not commit is elected again at once", "replica `Host.beginPause`",
		"cluster/replica", "TestLeader_ThatCannotCommitGivesUpItsGroupAndPausesLongerEachTime", false},
	{mutant.UntoldDamage, "a node with a damaged replica tells nobody, so nobody replaces it", "node `cluster.broadcastDamaged`",
		"node", "TestHeal_DamagedPartitionIsFilledByItsPeers", false},
	{mutant.EarlyVersion, "new messages are used before all nodes know them", "node `cluster.raiseVersion`",
		"node", "TestAgreedVersion_NodesOfTwoVersionsServeTogetherUntilAllSpeakTheNewerOne", false},
	{mutant.UncountedCopy, "a copy of a large collection counts no memory, although a restart needs it", "store `Stripe.PutCopy`",
		"server", "TestCopy_CountsTheMemoryThatARestartNeeds", false},
	{mutant.EvictsNewest, "eviction takes the newest keys first", "node `evictionPolicy.rank`",
		"node", "TestEviction_TakesTheKeysThatWereNotUsedForLongest", false},
	{mutant.ApplyStopsRaft, "heartbeats and other partitions wait while a long entry is applied", "node `shell.Apply`",
		"node", "TestLongEntry_DelaysOnlyItsOwnPartition", false},
}
