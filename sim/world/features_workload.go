package world

import "github.com/prakashpandey/vegadb/internal/base/mutant"

// Features that add a workload: see workload.go.
const (
	featureTransactions = "transactions"
	featureScripts      = "scripts"
	featureSerial       = "serial"
	featureAcross       = "across" // the keys of serial are in all partitions; without it, they share a tag
	featureTraps        = "traps"  // faults wait for a step of a batch or a split: see triggered_faults.go
	featureDatabases    = "databases"
	featureLanes        = "lanes"
	featureQueues       = "queues"
	featureSorted       = "sorted"
	featureStreams      = "streams"
	featurePubSub       = "pubsub"
	featurePipelines    = "pipelines"
	featureLogins       = "logins" // and a users file
	featureExpiry       = "expiry"
	featureBatches      = "batches"
	featureScans        = "scans"
	featureWatches      = "watches"
	featureFeed         = "feed"
	featureUndo         = "undo"      // only with serial
	featureArchive      = "archive"   // only with serial
	featureBackups      = "backups"   // and a restore into a second cluster
	featureStandby      = "standby"   // a second cluster follows, and is promoted at the end
	featureRewind       = "rewind"    // at the end, all disks are set back to copies: see rewind.go
	featureCache        = "cache"     // and a small memory limit with eviction
	featureRetention    = "retention" // and small disks with a short history
)

// workloadFeatures are things that the clients do besides reading and writing single keys. A run
// has 1.5 of them on average.
var workloadFeatures = []feature{
	{featureTransactions, 6, ""},
	{featureScripts, 7, ""},
	{featureSerial, 4, ""},
	{featureAcross, 1, ""},
	{featureTraps, 2, ""},
	{featureDatabases, 8, ""},
	{featureLanes, 7, ""},
	{featureQueues, 7, ""},
	{featureSorted, 10, ""},
	{featureStreams, 7, ""},
	{featurePubSub, 7, ""},
	{featurePipelines, 7, ""},
	{featureLogins, 5, ""},
	{featureExpiry, 5, ""},
	{featureBatches, 10, ""},
	{featureScans, 7, ""},
	{featureWatches, 6, "databases"},
	{featureFeed, 4, ""},
	{featureUndo, 1, ""},
	{featureArchive, 2, ""},
	{featureBackups, 8, ""},
	{featureCache, 8, "settings,large,expiry,backups,serial,databases"},
	{featureRetention, 5, "large,feed,serial,databases,watches,backups,cache"},
	{featureStandby, 5, "large,limits,wrong-clock,cache,retention"},
	{featureRewind, 5, "everysec,never,retention"},
}

// small is a cluster with little to do besides its workloads.
const small = "-nodes 3 -partitions 1 -clients 3 "

// across is a small cluster with several partitions.
const across = "-nodes 3 -partitions 3 -clients 3 -rate 1 "

// workloadMutants are the flags of the runs that find a bug fastest, if it needs a workload.
var workloadMutants = map[mutant.Bug]string{
	mutant.UncheckedCommit:    small + "-faults none -features transactions",
	mutant.RepeatedScript:     small + "-faults links -features scripts",
	mutant.IncompleteUndo:     "-nodes 1 -clients 3 -faults none -features scripts",
	mutant.UnchainedBatch:     small + "-faults none -features lanes",
	mutant.PredictedIndex:     small + "-faults none -features lanes",
	mutant.UncommittedRead:    small + "-faults none -features lanes",
	mutant.ForgottenReply:     small + "-faults links -features queues",
	mutant.LargeReplyLost:     small + "-faults links -features queues",
	mutant.StaleRank:          small + "-faults none -features sorted",
	mutant.RepeatedDelivery:   small + "-faults none -features streams",
	mutant.RepeatedMessage:    small + "-faults links -features pubsub",
	mutant.UnnamedPredecessor: small + "-faults links -features pipelines",
	mutant.ResentAsNew:        small + "-faults links -features pipelines",
	mutant.SentAfterFailure:   small + "-faults links -features pipelines",
	mutant.FollowerReadsEarly: small + "-faults links -features serial",
	mutant.OrderByKey:         small + "-faults none -features pipelines",
	mutant.OrphanWrite:        small + "-faults links -features pipelines",
	mutant.OrphanScript:       small + "-faults links -features pipelines",
	mutant.OrphanAcross:       "-nodes 3 -partitions 3 -clients 3 -faults links -features pipelines",
	mutant.AfterNoScript:      small + "-faults none -features pipelines",
	mutant.HalvedBatch:        small + "-faults none -features batches",
	mutant.SharedVersion:      small + "-faults none -features pipelines",
	mutant.SkippingScan:       small + "-faults none -features scans",
	mutant.LocalExpiry:        small + "-faults clocks -features expiry",
	mutant.StaleBackup:        small + "-faults none -features backups",
	mutant.UncountedCopy:      small + "-faults none -features cache",
	mutant.UsersOfTheFile:     small + "-faults kill -features logins",
	mutant.UnconfirmedUsers:   small + "-faults kill -features logins",
	mutant.EvictsNewest:       small + "-faults none -features cache",
	mutant.CollectOnce:        across + "-faults none -features serial,across,long-entries",
	mutant.TornHistory:        across + "-faults none -features feed",
	mutant.SameTimeline:       "-nodes 1 -clients 3 -faults none -features rewind",
	mutant.UncheckedArchive:   across + "-faults none -features serial,across,archive",
	mutant.FutureBase:         across + "-faults none -features serial,across,undo",
	mutant.LateBase:           across + "-faults clocks,links -features serial,across,traps,undo",
	mutant.ShareFirst:         small + "-faults none -features retention",
	mutant.KeptSegment:        small + "-faults none -features retention",
	mutant.EarlyInstall:       small + "-faults none -features backups",
	mutant.UnsyncedBackup:     small + "-faults none -features backups",
}
