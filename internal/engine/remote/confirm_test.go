//go:build integration || long

package remote

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// idleLeader is a fake node that leads every partition and grants reads immediately.
type idleLeader struct {
	dataset.Node
	dataset.Leadership
}

func (idleLeader) Now() int64 { return 0 }

func (idleLeader) BeginRead(*partition.Partition, wire.Consistency, uint64, partition.ReadWaiter) (partition.ReadGrant, error) {
	return partition.ReadGrant{}, nil
}

// A script that lists keys reserves every partition that its node (the coordinator) knows of.
// Afterward, it sends each leader a check, which must report whether the partition has changed
// since the log index of the reservation.
//
// Here, the partition split just before it was reserved. Its log index has therefore not changed,
// but a coordinator that is unaware of the split has listed only half of the keys. The check must
// detect this from the partition's last hash slot. ring.Even(n) is the table that divides the slots
// evenly among n partitions.
func TestConfirm_RejectsAListingFromBeforeASplit(t *testing.T) {
	var slots atomic.Pointer[ring.Table]
	slots.Store(ring.Even(2))
	p := new(partition.Partition)
	p.SetGroup(statemachine.NewGroup(nil, 1, statemachine.State{Index: 7}))
	set := &partition.Set{Reader: new(partition.Reader)}
	leader := NewService(&dataset.Dataset{Node: idleLeader{}, Leadership: idleLeader{}, Set: set, Slots: &slots}, nil)
	// The leader has two partitions. A check that was built from the old, single-partition slot
	// table must be rejected even though its index, 7, matches.
	for partitions, wantRejected := range map[int]bool{1: true, 2: false} {
		_, last := ring.Even(partitions).Range(0)
		request := new(check{wholePartition: true, index: 7, lastSlot: int(last)}).encode(nil)
		var out exchange.Writer
		confirm := &task{kind: exchange.Confirm, partition: p, in: exchange.NewReader(request)}
		leader.beginCheck(confirm, nil)
		if err := confirm.handle(t.Context(), p, confirm.in, &out); err != nil {
			t.Fatal(err)
		}
		reply := exchange.NewReader(out)
		reply.Number() // skip the index
		if rejected := reply.Bool(); rejected != wantRejected {
			t.Errorf("coordinator that knows of %d partitions: allChanged = %v, want %v",
				partitions, rejected, wantRejected)
		}
	}
}

// A job that reads several partitions must confirm afterward that its keys have not changed. Keys
// that keep changing are called busy. A second attempt may succeed despite them, provided that they
// are all in one partition and were read at a single log index after the first attempt's check. See
// "Busy keys" in the package comment.
//
// Keys "a" and "b" are in partition 0, and key "x" is in partition 1.
func TestConfirmation_AcceptsBusyKeysOnlyIfConsistent(t *testing.T) {
	const clock = 1000
	slots := ring.Even(2)
	// attempt returns the Confirmation for an attempt that read its keys at index since and checked
	// them at since+10. stale lists the keys that had changed.
	attempt := func(since uint64, stale string, reads ...Read) *Confirmation {
		checked := checkedPartition{since, checkResult{index: since + 10, clock: clock}}
		c := &Confirmation{slots: slots, stale: map[string]bool{}, reads: map[string]Read{}}
		c.partitions = map[int]checkedPartition{0: checked, 1: checked}
		for _, r := range reads {
			c.reads[r.Key] = r
			c.stale[r.Key] = strings.Contains(stale, r.Key)
		}
		return c
	}
	// These functions return the Read of a key at a version, where 0 means that the key was absent.
	// The fields are the key, its partition, its version and its expiry time, which is 0 for none.
	a := func(version uint64, expireAt int64) Read { return Read{"a", 0, version, expireAt} }
	b := func(version uint64) Read { return Read{"b", 0, version, 0} }
	x := func(version uint64) Read { return Read{"x", 1, version, 0} }
	// The first attempt read a, b and x at versions 5, 6 and 7, at index 10. Its check at index 20
	// found that a had changed.
	first := attempt(10, "a", a(5, 0), b(6), x(7))
	afterSplit := attempt(20, "a", a(15, 0), b(6), x(7))
	afterSplit.slots = ring.Even(3)
	// Each row holds the two attempts and whether the second is consistent. A version is the log
	// index of the key's last write. In "two busy keys at two indexes", for example, the read began
	// at index 20 but b has version 21, so a may have changed between the two reads.
	for name, c := range map[string]struct {
		earlier, second *Confirmation
		want            bool
	}{
		"one busy key":                   {first, attempt(20, "a", a(25, 0), b(6), x(7)), true},
		"a busy key that is absent":      {first, attempt(20, "a", a(0, 0), b(6), x(7)), true},
		"a busy key that expires later":  {first, attempt(20, "a", a(15, clock+1), b(6), x(7)), true},
		"two busy keys at one index":     {first, attempt(20, "ab", a(15, 0), b(20), x(7)), true},
		"two busy keys at two indexes":   {first, attempt(20, "ab", a(15, 0), b(21), x(7)), false},
		"one of two busy keys is absent": {first, attempt(20, "ab", a(15, 0), b(0), x(7)), false},
		"no earlier attempt":             {nil, first, false},
		// Index 19 precedes the first check, so the value of a may predate that barrier.
		"replica behind the first barrier": {first, attempt(19, "a", a(15, 0), b(6), x(7)), false},
		"another partition was written":    {first, attempt(20, "a", a(15, 0), b(6), x(15)), false},
		"another partition is busy":        {first, attempt(20, "ax", a(15, 0), b(6), x(7)), false},
		"a key was not read before":        {attempt(10, "a", a(5, 0), b(6)), attempt(20, "a", a(15, 0), b(6), x(0)), false},
		"expired by the leader's clock":    {first, attempt(20, "a", a(15, clock-1), b(6), x(7)), false},
		"expired only by the local clock":  {first, attempt(20, "a", a(0, clock+1), b(6), x(7)), false},
		"a split between the two attempts": {first, afterSplit, false},
	} {
		if got := c.second.IsConsistent([]string{"a", "b", "x"}, c.earlier); got != c.want {
			t.Errorf("%s: IsConsistent() = %v, want %v", name, got, c.want)
		}
	}
}
