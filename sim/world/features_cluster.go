package world

// Features of the cluster.
const (
	featureSingle    = "single"    // the cluster begins with one node
	featureMembers   = "members"   // nodes join, are drained, removed, lost and replaced
	featureSettings  = "settings"  // the number of replicas changes, moves are paused and resumed
	featureZones     = "zones"     // nodes are in three zones, and have different capacities
	featureAddresses = "addresses" // nodes come back at other addresses
	featureTransfers = "transfers" // leader transfers
	featureSplits    = "splits"    // partitions are split
	featureRelay     = "relay"     // nodes behave as in a large cluster: a relay, and fewer heartbeats
	featureTogether  = "together"  // the setting leaders keeps its default; other runs spread the leaders

	featureHealthy = "healthy" // whenever the status says so, a node may be destroyed

	featureAutoSplits = "auto-splits" // the cluster splits partitions for balance, size and load

	// nodes have different limits for values, and a client writes values between them
	featureLimits = "limits"

	featureNeighbours  = "neighbours"   // clients that reach only one node each look for stale reads
	featureEverySec    = "everysec"     // fsync everysec
	featureNever       = "never"        // fsync never
	featureLongEntries = "long-entries" // replicas need up to a second for some entries

	// Drills: see drills.go.
	featureWiped       = "wiped"
	featureWrongClock  = "wrong-clock"
	featureLarge       = "large"
	featureLongCommand = "long-command"
	featureBlackHole   = "black-hole"
	featureMissedSplit = "missed-split"
	featureQuietSplit  = "quiet-split"

	// More drills: see health.go.
	featureForming      = "forming"
	featureEmptyVolumes = "empty-volumes"
	featureLongOutage   = "long-outage"
	featureBridge       = "bridge"

	featureLasting = "lasting" // one node has a lasting fault: see lasting.go

	// One node has too little memory: see full_memory.go.
	featureFullMemory  = "full-memory"
	featureOutgrown    = "outgrown"
	featureShortMemory = "short-memory"

	featureRevocation = "revocation" // a user loses rights during such a fault: see revocation.go

	featureCatchUp = "catch-up" // a follower returns after it has missed many writes: see catchup.go

	featureSearchRestart = "search-restart" // searches during a rolling restart: see search_restart.go
)

// clusterFeatures are settings of the nodes, and things that an operator does.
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
	{featureOutgrown, 25, "single,auto-splits,long-entries"},
	{featureFullMemory, 10, "single,auto-splits,long-entries,lasting,bridge,black-hole,revocation"},
	{featureShortMemory, 10, "single,auto-splits,long-entries"},
	{featureCatchUp, 8, "single,auto-splits"},
}
