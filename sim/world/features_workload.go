package world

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
	featureRolling      = "rolling" // pubsub, with graceful restarts instead of faults
	featurePipelines    = "pipelines"
	featureLogins       = "logins" // and a users file
	featureExpiry       = "expiry"
	featureBatches      = "batches"
	featureScans        = "scans"
	featureSearch       = "search"
	featureWatches      = "watches"
	featureFeed         = "feed"
	featureUndo         = "undo"        // only with serial
	featureArchive      = "archive"     // only with serial
	featureBackups      = "backups"     // and a restore into a second cluster
	featureStandby      = "standby"     // a second cluster follows, and is promoted at the end
	featureRewind       = "rewind"      // at the end, all disks are set back to copies: see rewind.go
	featureCache        = "cache"       // and a small memory limit with eviction
	featureRetention    = "retention"   // and small disks with a short history
	featureCompression  = "compression" // long strings, and a random subset of the nodes compresses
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
	{featurePubSub, 5, ""},
	{featureRolling, 25, "single,addresses,long-entries"},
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
	{featureCache, 8, "settings,large,expiry,backups,serial,databases,full-memory,outgrown"},
	{featureRetention, 5, "large,feed,serial,databases,watches,backups,cache,full-memory,outgrown"},
	{featureStandby, 5, "large,limits,wrong-clock,cache,retention"},
	{featureSearch, 5, "large,limits,cache,retention"},
	{featureSearchRestart, 12, "single,large,limits,cache,retention,lasting,bridge,black-hole,revocation,full-memory,outgrown"},
	{featureRewind, 5, "everysec,never,retention"},
	// These features fill the memory or the disk with repetitive values of a certain size.
	{featureCompression, 3, "cache,retention,full-memory,outgrown,catch-up,auto-splits"},
}
