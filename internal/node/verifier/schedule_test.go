package verifier

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
)

// These tests cover the schedule on which a cluster checks that each partition's replicas hold the
// same data. A round compares every partition once. roundDue decides whether to start a round, and
// nextPartition picks the partition to compare. Both depend only on the cluster's metadata
// (meta.State) and the time, in Unix milliseconds.
const (
	start = int64(1_900_000_000_000)
	day   = int64(24 * time.Hour / time.Millisecond)
)

// verifiedCluster returns the meta state of a cluster with two nodes and three partitions, whose
// replicas were all found equal in round 5, at the time start. That round verified cluster version
// 2 (Settings[0]) with the software build "old", as recorded in Settings[1]. A change to the
// version or a build counts as an upgrade.
func verifiedCluster() *meta.State {
	a := ring.NodeID{1}
	b := ring.NodeID{2}
	// The arguments are the cluster ID, the first member, the partition count and the replica
	// count.
	view := meta.Bootstrap(ring.NodeID{9}, meta.Member{NodeInfo: meta.NodeInfo{ID: a, Version: "old"}}, 3, 2)
	view.Members = append(view.Members, meta.Member{NodeInfo: meta.NodeInfo{ID: b, Version: "old"}, JoinedMs: start})
	view.Settings = []meta.Setting{
		{Key: metagroup.SettingAgreedVersion, Value: "2"},
		{Key: meta.SettingVerifiedBuilds, Value: Builds(2, "old")},
	}
	view.VerifyRound = 5
	view.VerifyStartedMs = start
	for i := range view.Placements {
		both := []meta.Replica{{Node: a, ID: 1}, {Node: b, ID: 2}}
		view.Placements[i] = meta.Placement{
			Target: both, Actual: both, Verification: meta.Verification{Round: 5, TimeMs: start},
		}
	}
	return view
}

// turnOff disables scheduled rounds by setting verify-interval to "off".
func turnOff(view *meta.State) {
	view.Settings = append(view.Settings, meta.Setting{Key: metagroup.SettingVerifyInterval, Value: metagroup.Off})
}

// Each case modifies a freshly verified cluster and checks why a new round of comparisons is due,
// where "" means that none is. The default interval is one day. An upgrade starts a round even if
// the schedule is turned off.
func TestRound_StartsAfterAnUpgradeAndOnTheSchedule(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*meta.State)
		now    int64
		want   string
	}{
		{"within the interval", func(*meta.State) {}, start + day - 1, ""},
		{"after the interval", func(*meta.State) {}, start + day, "schedule"},
		{"turned off", turnOff, start + 9*day, ""},
		// A start time in the future comes from a wrong clock, and must not postpone the checks.
		{"last round started in the future", func(*meta.State) {}, start - 9*day, "schedule"},
		// Before the first round, the interval counts from the time at which the second node
		// joined.
		{"a new cluster", func(s *meta.State) { s.VerifyStartedMs = 0 }, start + day - 1, ""},
		{"a new cluster, a day later", func(s *meta.State) { s.VerifyStartedMs = 0 }, start + day, "schedule"},
		{"a new build", func(s *meta.State) { turnOff(s); s.Members[1].Version = "new" }, start, "upgrade"},
		{"a new cluster version", func(s *meta.State) { s.Settings[0].Value = "3" }, start, "upgrade"},
		// The state has no record of which builds were verified.
		{"a cluster from release 0.1.0", func(s *meta.State) { s.Settings = s.Settings[:1] }, start, "upgrade"},
		// The new node runs the same build, so this is not an upgrade.
		{"one more node", func(s *meta.State) { s.Members = append(s.Members, s.Members[1]) }, start, ""},
	} {
		view := verifiedCluster()
		c.change(view)
		if got := roundDue(view, c.now); got != c.want {
			t.Errorf("%s: roundDue() = %q, want %q", c.name, got, c.want)
		}
	}
}

// Each case modifies a freshly verified cluster and checks which partition is compared next.
// Suspects lists the IDs of divergent replicas: replica 2 still exists, whereas replica 7 has been
// removed. skip records that a replica of partition 1 was not checked, and skipAfter also sets how
// long the round had been running by then, which determines the backoff.
func TestNextPartition_PicksTheMostOverduePartition(t *testing.T) {
	const none = -1
	later := start + minBackoff.Milliseconds()
	skip := func(s *meta.State) { s.Placements[1].Verification.Hashes = []meta.ReplicaHash{{Skipped: "down"}} }
	skipAfter := func(ms int64) func(*meta.State) {
		return func(s *meta.State) {
			skip(s)
			s.VerifyStartedMs -= ms
		}
	}
	for _, c := range []struct {
		name   string
		change func(*meta.State)
		now    int64
		want   int
	}{
		// The last two columns are the current time and the expected partition number.
		{"all are done", func(*meta.State) {}, later, none},
		{"a new round", func(s *meta.State) { s.VerifyRound++ }, start, 0},
		{
			// Partition 2 also missed the previous round, so it goes first.
			"an unfinished round", func(s *meta.State) { s.VerifyRound++; s.Placements[2].Verification.Round-- },
			start, 2,
		},
		{
			"a known difference", func(s *meta.State) { s.Placements[1].Verification.Suspects = []uint64{2} },
			later, none,
		},
		{"divergent replica removed",
			func(s *meta.State) { s.Placements[1].Verification.Suspects = []uint64{7} }, start, 1},
		{"just skipped", skip, later - 1, none},
		{"skipped a while ago", skip, later, 1},
		{"skipped again, within the backoff", skipAfter(60_000), start + 59_999, none},
		{"skipped again, after the backoff", skipAfter(60_000), start + 60_000, 1},
		{"skipped for hours", skipAfter(day / 2), start + maxBackoff.Milliseconds(), 1},
		{"skipped, and still down", func(s *meta.State) { skip(s); s.Members[1].DownSinceMs = start }, later, none},
		{"skipped, and turned off", func(s *meta.State) { skip(s); turnOff(s) }, later, none},
	} {
		view := verifiedCluster()
		c.change(view)
		got, ok := nextPartition(view, c.now)
		if !ok {
			got = none
		}
		if got != c.want {
			t.Errorf("%s: nextPartition() = %d, want %d", c.name, got, c.want)
		}
	}
}
