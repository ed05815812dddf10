package world

// These features affect the cluster's configuration and administration.
const (
	featureSingle    = "single"    // the cluster starts with one node
	featureMembers   = "members"   // nodes join and are drained, removed, lost and replaced
	featureSettings  = "settings"  // the replica count changes, and moves are paused and resumed
	featureZones     = "zones"     // nodes are in three zones and have different capacities
	featureAddresses = "addresses" // nodes restart at new addresses
	featureTransfers = "transfers" // the operator transfers leadership
	featureSplits    = "splits"    // the operator splits partitions
	featureRelay     = "relay"     // nodes use a relay and fewer heartbeats, as in a large cluster
	featureTogether  = "together"  // "leaders" keeps its default instead of being set to "spread"

	featureHealthy = "healthy" // a node may be destroyed whenever the status is healthy

	featureCalm = "calm" // before any fault, no request may wait for a timer; see calm.go

	featureOutages    = "outages"    // long outages replace the random faults; see outages.go
	featureLiveness   = "liveness"   // the liveness check follows the random faults; see liveness.go
	featureUnattended = "unattended" // lost nodes are left to the replace-after setting

	featureAutoSplits = "auto-splits" // the cluster splits partitions for balance, size and load

	// With featureLimits, the nodes have different maximum value sizes, and a client writes values
	// whose size is between those limits.
	featureLimits = "limits"

	featureNeighbours  = "neighbours"   // clients pinned to single nodes look for stale reads
	featureEverySec    = "everysec"     // fsync everysec
	featureNever       = "never"        // fsync never
	featureLongEntries = "long-entries" // replicas take up to a second to apply some entries

	// These features enable drills; see drills.go.
	featureWiped       = "wiped"
	featureWrongClock  = "wrong-clock"
	featureLarge       = "large"
	featureLongCommand = "long-command"
	featureBlackHole   = "black-hole"
	featureMissedSplit = "missed-split"
	featureQuietSplit  = "quiet-split"

	// These features enable the drills in health.go.
	featureForming      = "forming"
	featureEmptyVolumes = "empty-volumes"
	featureLongOutage   = "long-outage"
	featureBridge       = "bridge"

	featureLasting = "lasting" // one node has a persistent fault; see lasting.go
	featureSick    = "sick"    // nodes are slow or unreliable, but alive; see sick_nodes.go

	// In these drills, one node is short of memory; see full_memory.go.
	featureFullMemory  = "full-memory"
	featureOutgrown    = "outgrown"
	featureShortMemory = "short-memory"

	featureNearlyFull = "nearly-full" // a node is replaced while the others lack room; see nearly_full.go

	featureRevocation = "revocation" // permissions are revoked during a persistent fault; see revocation.go

	featureIdleWorkers = "idle-workers" // hundreds of queue workers; see workload_idle.go

	featureCatchUp = "catch-up" // a follower restarts after missing many writes; see catchup.go

	featureSearchRestart = "search-restart" // clients search during a rolling restart; see search_restart.go
)

// clusterFeatures lists the features that select node settings, operator actions and drills. A
// drill injects one specific fault into an otherwise healthy cluster. Each row holds the name, the
// n for which one run in n has the feature, and the earlier features that exclude it.
var clusterFeatures = []feature{
	{featureSingle, 10, ""},
	{featureMembers, 3, ""},
	{featureSettings, 6, ""},
	{featureZones, 5, ""},
	{featureAddresses, 6, "single"},
	{featureTransfers, 2, ""},
	{featureSplits, 6, ""},
	{featureAutoSplits, 10, ""},
	{featureLimits, 10, "single"},
	{featureNeighbours, 12, ""},
	{featureLasting, 6, "single"},
	{featureEverySec, 10, ""},
	{featureNever, 20, "everysec"},
	{featureWiped, 30, "single"},
	{featureWrongClock, 30, ""},
	{featureLarge, 60, "single,limits"},
	{featureLongEntries, 5, ""},
	{featureLongCommand, 30, "single"},
	{featureMissedSplit, 30, "single,wrong-clock"},
	{featureQuietSplit, 30, "single,wrong-clock,long-entries"},
	{featureBlackHole, 30, "single,wrong-clock,lasting"},
	{featureRelay, 8, ""},
	{featureTogether, 3, ""},
	{featureHealthy, 4, ""},
	{featureForming, 8, "single"},
	{featureEmptyVolumes, 30, "single"},
	{featureLongOutage, 30, "single"},
	{featureBridge, 30, "single,lasting"},
	{featureRevocation, 8, "single,lasting,bridge,black-hole"},
	{featureIdleWorkers, 20, "single,lasting,bridge,black-hole,revocation"},
	{featureOutgrown, 25, "single,auto-splits,long-entries"},
	{featureFullMemory, 10, "single,auto-splits,long-entries,lasting,bridge,black-hole,revocation,idle-workers"},
	{featureShortMemory, 10, "single,auto-splits,long-entries"},
	{featureCatchUp, 8, "single,auto-splits,large"},
	{featureLiveness, 4, ""},
	{featureSick, 6, "single,lasting,bridge,black-hole,revocation"},
	{featureCalm, 4, ""},
}
