package world

import "github.com/prakashpandey/vegadb/internal/base/mutant"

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
	{featureEverySec, 20, ""},
	{featureNever, 20, "everysec"},
	{featureWiped, 30, "single"},
	{featureWrongClock, 30, ""},
	{featureLarge, 60, "single,limits"},
	{featureLongEntries, 5, ""},
	{featureLongCommand, 30, "single"},
	{featureMissedSplit, 30, "single,wrong-clock"},
	{featureQuietSplit, 30, "single,wrong-clock,long-entries"},
	{featureBlackHole, 30, "single,wrong-clock"},
	{featureRelay, 8, ""},
}

// onePartition leaves the work to the neighbours.
const onePartition = "-partitions 1 -clients 1 -rate 1 "

// clusterMutants are the flags of the runs that find a bug of the nodes fastest.
var clusterMutants = map[mutant.Bug]string{
	mutant.EarlyAck:            "-faults power,stalls -every-ms 400",
	mutant.SkippedFsync:        "-faults power -every-ms 400",
	mutant.LocalRead:           onePartition + "-nodes 3 -faults none -features neighbours",
	mutant.LateReadCovered:     onePartition + "-nodes 3 -faults none -features neighbours",
	mutant.LeaseInHandover:     onePartition + "-nodes 3 -faults none -features neighbours",
	mutant.NaiveSwap:           "-faults none -features members",
	mutant.RetryWithoutSession: "-faults kill,links -every-ms 400",
	mutant.UnsyncedSnapshot:    "-faults power -every-ms 400",
	mutant.LogTruncatedFirst:   "-faults power,kill",
	mutant.NoChecksum:          "-faults damage",
	mutant.LongLease:           onePartition + "-nodes 3 -faults none -features neighbours",
	mutant.RepeatAsNew:         "-faults kill,links -every-ms 400",
	mutant.EarlyRead:           onePartition + "-faults power,stalls -features neighbours,single -every-ms 400",
	mutant.MovedWrite:          onePartition + "-nodes 3 -faults stalls -features neighbours,splits",
	mutant.MovedRead:           onePartition + "-nodes 3 -faults none -features neighbours,splits",
	mutant.StaleCopy:           "-partitions 1 -nodes 3 -faults none -features splits",
	mutant.UnrecordedFork:      "-partitions 1 -nodes 3 -faults kill,power -features splits,traps",
	mutant.EarlyParentSnapshot: "-partitions 1 -nodes 3 -faults kill,power -features splits,traps",
	mutant.UnannouncedSplit:    "-partitions 1 -nodes 3 -faults none -features splits,watches",
	mutant.SplitTooFew:         onePartition + "-nodes 4 -faults none -features auto-splits -safety-ms 100",
	mutant.RelayHidesSilent:    "-scale -nodes 13 -partitions 4 -clients 1 -rate 1",
	mutant.LateCopy:            "-nodes 3 -faults none -features quiet-split -safety-ms 100",
	mutant.SecondCluster:       "-faults none -features wiped",
	mutant.StuckClock:          "-faults none -features wrong-clock",
	mutant.FollowerLimit:       "-faults none -features limits",
	mutant.FatalShortage:       "-faults descriptors",
	mutant.QueuedHeartbeats:    "-faults none -features large",
	mutant.ApplyStopsRaft:      "-faults none -features long-command",
	mutant.LeaderAgain:         "-faults none -features black-hole",
	mutant.UntoldDamage:        "-nodes 3 -partitions 1 -every-ms 1500 -faults damage",
}
