package world

// These features add workloads, which are simulated clients that exercise one part of the server
// and are started in workload.go. Two of the names are project terms:
//
// "lanes" pipelines scripts to exercise the server's lanes. A lane is a queue of scripts or
// transactions that use the same keys and are committed in batches.
//
// "traps" injects faults at specific steps of a cross-partition commit or a partition split,
// because faults at random times rarely hit those steps.
const (
	featureTransactions = "transactions"
	featureScripts      = "scripts"
	featureSerial       = "serial"
	featureAcross       = "across" // spreads the keys of serial over all partitions, not one hash tag
	featureTraps        = "traps"  // protocol steps trigger faults; see triggered_faults.go
	featureDatabases    = "databases"
	featureDeletions    = "deletions"
	featureLanes        = "lanes"
	featureQueues       = "queues"
	featureLocks        = "locks"
	featureSorted       = "sorted"
	featureStreams      = "streams"
	featurePubSub       = "pubsub"
	featureRolling      = "rolling" // like pubsub, but with graceful restarts instead of faults
	featureBursts       = "bursts"  // with pubsub or rolling, sends large messages through small buffers
	featureEvents       = "events"  // also enables keyspace events on the nodes
	featurePipelines    = "pipelines"
	featureRuns         = "runs"   // takes effect only if the cluster starts with one node
	featureLogins       = "logins" // also gives each node a users file
	featureExpiry       = "expiry"
	featureRenewals     = "renewals" // large requests whose keys expire while they run
	featureBatches      = "batches"
	featureScans        = "scans"
	featureSearch       = "search"
	featureWatches      = "watches"
	featureFeed         = "feed"
	featureUndo         = "undo"          // requires serial
	featureArchive      = "archive"       // requires serial
	featureBackups      = "backups"       // includes a restore into a second cluster
	featureStandby      = "standby"       // a second cluster follows the first, and is promoted at the end
	featureRewind       = "rewind"        // all disks are rolled back at the end; see rewind.go
	featureCache        = "cache"         // also sets a small memory limit and enables eviction
	featureRetention    = "retention"     // also uses small disks and a short history
	featureCompression  = "compression"   // writes long strings, which a random subset of the nodes compresses
	featureSmallBuffers = "small-buffers" // a crowd requests large replies from servers with little memory
)

// workloadFeatures lists what clients can do in addition to reading and writing single keys. Each
// run draws its features from its seed, in the order of this table, and usually combines several.
// The columns are the feature's name, a number n that selects it with probability 1/n, and the
// earlier features (from this table or clusterFeatures) that exclude it. For example, "watches" is
// selected in one of every six runs that have not selected "databases".
//
// The table does not express prerequisites. "across", "undo" and "archive" can be selected in any
// run, but take effect only together with "serial", the workload that checks transactions over
// several keys. An n of 1 therefore means that "across" and "undo" accompany every "serial" run.
// Similarly, "traps" takes effect only in a run that injects faults.
var workloadFeatures = []feature{
	{featureTransactions, 6, ""},
	{featureScripts, 7, ""},
	{featureSerial, 4, ""},
	{featureAcross, 1, ""},
	{featureTraps, 2, ""},
	{featureDatabases, 8, ""},
	{featureDeletions, 7, ""},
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
	{featureRetention, 5, "large,feed,serial,databases,watches,backups,cache,full-memory,outgrown,catch-up"},
	{featureStandby, 5, "large,limits,wrong-clock,cache,retention"},
	{featureSearch, 5, "large,limits,cache,retention"},
	{featureSearchRestart, 12, "single,large,limits,cache,retention,lasting,bridge,black-hole,revocation,full-memory,outgrown"},
	{featureRewind, 5, "everysec,never,retention"},
	{featureBursts, 3, "large,cache,full-memory,outgrown,idle-workers"},
	// Compression is excluded by the features that rely on repetitive values of a known size to
	// fill memory or disk.
	{featureCompression, 3, "cache,retention,full-memory,outgrown,catch-up,auto-splits"},
	{featureLocks, 7, "cache"}, // a cache may evict a lock
	// Renewals would mistake a key that was evicted, or lost in a power failure, for one that has expired.
	{featureRenewals, 4, "cache,everysec,never"},
	{featureNearlyFull, 10, "single,auto-splits,long-entries,cache,retention,bursts,compression,search-restart"},
	// The features that exclude small buffers need many connections, large requests or a certain
	// amount of data.
	{featureSmallBuffers, 5, "large,idle-workers,full-memory,outgrown,short-memory,nearly-full,cache,retention,bursts"},
	// A power failure must not undo a write, and the bursts of events need memory and disk space.
	{featureEvents, 4, "everysec,never,cache,retention,full-memory,outgrown,short-memory,nearly-full,small-buffers"},
	{featureRuns, 1, "cache,retention,full-memory,outgrown,short-memory,nearly-full"},
}
