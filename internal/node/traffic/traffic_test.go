package traffic

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// These tests cover the measurements from which a cluster decides to split a partition, a Raft
// group that owns a range of hash slots. first and second are the IDs of the two test nodes.
var first, second = ring.NodeID{1}, ring.NodeID{2}

// twoNodes returns the meta state of a two-node cluster with one partition that is replicated on
// both nodes.
func twoNodes() *meta.State {
	// The arguments are the cluster ID, the first member, the partition count and the replica
	// count.
	view := meta.Bootstrap(ring.NodeID{9}, meta.Member{NodeInfo: meta.NodeInfo{ID: first}}, 1, 2)
	view.Members = append(view.Members, meta.Member{NodeInfo: meta.NodeInfo{ID: second}})
	view.Placements[0].Actual = []meta.Replica{{Node: first, ID: 1}, {Node: second, ID: 2}}
	return view
}

// A partition's usage is known only if all of its replicas report on the same slot range and one of
// them is the leader. Each fake report derives its sizes from its free memory, so that the merged
// values reveal which node they came from.
func TestMergeUsage_NeedsTheLeaderAndAllReplicas(t *testing.T) {
	// report describes a node with the given free memory, which has served 10 requests for slots 0
	// through last.
	report := func(free int64, last uint16, leads bool) *UsageReport {
		u := partitionUsage{Last: last, Leads: leads}
		u.Minute.All = 10
		u.Bytes = free
		u.Capacity = 4 * free
		return &UsageReport{FreeBytes: free, Partitions: []partitionUsage{u}}
	}
	const all, half = ring.Slots - 1, ring.Slots/2 - 1
	u := mergeUsage(twoNodes(), map[ring.NodeID]*UsageReport{first: report(900, all, true), second: report(500, all, false)})[0]
	if u == nil || u.Minute.All != 20 || u.Bytes != 900 || u.Capacity != 3600 || u.FreeBytes != 500 {
		t.Errorf("mergeUsage() = %+v, want both nodes' requests, the leader's size and the smaller free memory", u)
	}
	for name, reports := range map[string]map[ring.NodeID]*UsageReport{
		"a follower is missing":     {first: report(900, all, true)},
		"no leader":                 {first: report(900, all, false), second: report(500, all, false)},
		"only the leader has split": {first: report(900, half, true), second: report(500, all, false)},
	} {
		if usage := mergeUsage(twoNodes(), reports); len(usage) > 0 {
			t.Errorf("%s: mergeUsage returned %+v, want nothing", name, usage[0])
		}
	}
}

func TestMergeUsage_ReportsADiskThatIsTooSmallForASplit(t *testing.T) {
	u := partitionUsage{Last: ring.Slots - 1, Leads: true}
	u.Bytes = 1000
	for free, want := range map[int64]bool{0: false, 999: true, 1000: false} { // zero means unknown
		reports := map[ring.NodeID]*UsageReport{first: {Partitions: []partitionUsage{u}}, second: {DiskBytes: free}}
		if got := mergeUsage(twoNodes(), reports)[0].DiskShort; got != want {
			t.Errorf("with %d free bytes on a follower, DiskShort = %v, want %v", free, got, want)
		}
	}
}

// A requested split is checked against the nodes that respond, even if the leader is not among them.
func TestDiskShortage_NamesTheNodesThatLackSpace(t *testing.T) {
	m := &SplitMeter{ReplicaBytes: func(context.Context, int) int64 { return 900 }}
	for _, c := range []struct {
		leads bool
		free  int64
		want  []wire.MissingRoom
	}{
		{true, 0, nil}, // zero means unknown
		{true, 1000, nil},
		{true, 400, []wire.MissingRoom{{Node: first.String(), DiskBytes: 600}}},
		{false, 400, []wire.MissingRoom{{Node: first.String(), DiskBytes: 500}}},
	} {
		u := partitionUsage{Last: ring.Slots - 1, Leads: c.leads}
		u.Bytes = 1000
		reports := map[ring.NodeID]*UsageReport{first: {Partitions: []partitionUsage{u}, DiskBytes: c.free}}
		if got := m.diskShortage(t.Context(), twoNodes(), reports, 0); !slices.Equal(got, c.want) {
			t.Errorf("leads = %v and %d free bytes: diskShortage() = %v, want %v", c.leads, c.free, got, c.want)
		}
	}
}

// slotSizes describes where a partition's bytes are as a sorted list of slot numbers (Usage.Slots),
// in which each of the quantiles elements stands for an equal share of the bytes. The table has
// keys in all slots, but only the lower half is measured, as if a split had moved the upper half
// away. Once a 1 MiB value is added, its slot must account for almost all of the elements.
func TestSlotSizes_FindsHugeKeyAndExcludesMovedKeys(t *testing.T) {
	table := store.New(store.Options{})
	defer table.Close()
	put := func(key string, bytes int) {
		if err := table.Load(&store.Entry{Key: []byte(key), Value: make([]byte, bytes), Version: 1}); err != nil {
			t.Fatal(err)
		}
	}
	sizes := slotSizes{requests: make(chan *measurement)}
	go sizes.run(t.Context())
	lowerHalf := func() meta.Usage {
		u := meta.Usage{Bytes: table.Stats().Data}
		sizes.fill(t.Context(), &u, table, 0, ring.Slots/2-1)
		return u
	}
	for i := range 2000 {
		put(fmt.Sprint("key", i), 10)
	}
	if u := lowerHalf(); u.Bytes <= 0 || u.Bytes > table.Bytes()*2/3 || slices.Max(u.Slots) >= ring.Slots/2 {
		t.Errorf("measured %d of %d bytes in slots %v, want the lower half", u.Bytes, table.Bytes(), u.Slots)
	}
	// The key "b" hashes to a slot in the lower half. Slots is sorted, so if the elements at 1/8
	// and 7/8 are that slot, so is everything between them.
	put("b", 1<<20)
	if u, want := lowerHalf(), ring.Slot([]byte("b")); u.Slots[quantiles/8] != want || u.Slots[quantiles/8*7] != want {
		t.Errorf("the slots are %v, want nearly all of them to be %d", u.Slots, want)
	}
}

func TestMergeTransactions_ListsPendingOnceOldestFirst(t *testing.T) {
	// Each node reports its pending cross-partition transactions, and in Locked the partitions in
	// which they hold locks. Two nodes report the transaction "old", and a third node did not
	// respond (nil). The merged entry combines the partitions and takes the greater age, 9 ms,
	// which sorts it before "new".
	s := MergeTransactions(twoNodes(), []*wire.TransactionStatus{
		{Pending: []wire.PendingStatus{{ID: "new", AgeMs: 5, Locked: []int{2}}, {ID: "old", AgeMs: 4, Locked: []int{3}}}},
		nil,
		{Pending: []wire.PendingStatus{{ID: "old", AgeMs: 9, Locked: []int{1}}}},
	})
	if len(s.Pending) != 2 || s.Pending[0].AgeMs != 9 || !slices.Equal(s.Pending[0].Locked, []int{1, 3}) {
		t.Errorf("Pending = %+v, want 2 transactions, the first 9 ms old and locked in partitions 1 and 3", s.Pending)
	}
}
