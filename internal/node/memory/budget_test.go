package memory

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests cover the process budget, the bound on the memory of the whole process, as opposed to
// the memory limit for the data. They simulate a shortage by charging bytes to a 90 MiB budget with
// AddTables, and end it by passing a negative amount. The budget includes a reserve called
// headroom, and counts as short (Available is negative) once less than a quarter of the headroom is
// free.
//
// newFakeNode(t, limit) returns a Limiter with a real table that leads one partition with one
// follower. Its fill method adds keys until the data reaches a given size, and followerReports
// delivers the follower's memory flags. Admit returns wal.ErrBusy for a write that must wait.

// This test makes the process budget run short while the data is below its limit. Writes must wait
// at first. The limit is then lowered, so that the node either evicts keys or becomes full, and it
// is restored once the shortage is over.
func TestLimiter_ShortBudgetDelaysThenRejectsOrEvictsAndRecovers(t *testing.T) {
	const limit = 40 << 20
	for policy, evicts := range map[string]bool{"noeviction": false, "allkeys-random": true} {
		synctest.Test(t, func(t *testing.T) {
			budget := footprint.NewBudget(90<<20, footprint.HostProcess{})
			n := newFakeNode(t, limit)
			n.Usage.Within(budget)
			n.Evictor.SetEviction(policy)
			// Stop 1 MiB below the limit.
			n.fill("key", limit-1<<20)
			go n.Maintain(t.Context(), nil)
			go n.Evictor.Run(t.Context())

			// Use 512 KiB more than the budget has available.
			taken := budget.Available() + 1<<19
			budget.AddTables(taken)
			if err := n.Admit(command.Growth{Adds: true}); !errors.Is(err, wal.ErrBusy) || n.Full() {
				t.Errorf("%s: at the start of the shortage, Admit = %v, want wal.ErrBusy from a node "+
					"that is not full", policy, err)
			}
			if err := n.Admit(command.Growth{}); err != nil {
				t.Errorf("%s: Admit of a deletion = %v, want nil", policy, err)
			}
			// Give Maintain time to lower the limit. It must not lower it by much for such a small
			// shortage.
			time.Sleep(10 * time.Second)
			evicted := n.Evictor.Evicted.Load() > 0
			if n.Full() == evicts || evicted != evicts || n.Usage.Data() < limit*7/8 {
				t.Errorf("%s: after 10 s, full = %t, evicted = %t, data = %d bytes; want %t, %t and at "+
					"least 7/8 of the limit",
					policy, n.Full(), evicted, n.Usage.Data(), !evicts, evicts)
			}
			budget.AddTables(-taken)
			time.Sleep(time.Second)
			if n.Usage.Limit() != limit || n.UnderPressure() {
				t.Errorf("%s: after the shortage, Limit() = %d, UnderPressure() = %t; want the original "+
					"limit and false", policy, n.Usage.Limit(), n.UnderPressure())
			}
		})
	}
}

func TestFollowerAdmission_RejectsNewWritesIfTheDataHasExhaustedTheBudget(t *testing.T) {
	const limit = 4 << 20
	budget := footprint.NewBudget(90<<20, footprint.HostProcess{})
	n := newFakeNode(t, limit)
	n.Usage.Within(budget)
	// An exhausted budget alone must not reject writes. The data must also be above the ceiling,
	// which is at most 5/4 of the limit.
	budget.AddTables(budget.Size() + 1)
	if err := n.Follower.AdmitUncommitted(false); err != nil {
		t.Errorf("below the memory limit: AdmitUncommitted = %v, want nil", err)
	}
	n.fill("key", limit*3/2)
	if err := n.Follower.AdmitUncommitted(false); !errors.Is(err, ErrDoesNotFit) {
		t.Errorf("above the ceiling: AdmitUncommitted = %v, want %v", err, ErrDoesNotFit)
	}
	budget.AddTables(-budget.Size())
	if err := n.Follower.AdmitUncommitted(false); err != nil {
		t.Errorf("with free memory in the budget: AdmitUncommitted = %v, want nil", err)
	}
}

// As in Redis, some writes that add a little data are allowed above the memory limit, which we call
// an overdraft. They are stopped at one of two thresholds instead: ordinary ones when an eighth of
// the headroom is free, and those that a stream consumer needs for recovery when none is free. This
// test shrinks a full node's budget past each threshold in turn. Every command must be stopped at
// the expected threshold, both on the node itself and on a leader that has received its flags.
func TestAdmission_BudgetLimitsTheWritesThatIgnoreTheMemoryLimit(t *testing.T) {
	// Each value is the number of thresholds that must be crossed before the command is stopped. 3
	// means never, and applies to commands that cannot add data. For example, RENAME adds data only
	// if the new name is longer, and EXPIRE with 0 deletes the key.
	for line, rejectedAt := range map[string]int{
		"XREADGROUP GROUP g c STREAMS s >": 1, "EXPIRE key0 10": 1, "HEXPIRE h 10 FIELDS 1 f": 1, "RENAME a longer": 1,
		"XREADGROUP GROUP g c STREAMS s 0": 2, "XAUTOCLAIM s g c 0 0": 2,
		"XACK s g 1": 3, "DEL key0": 3, "EXPIRE key0 0": 3, "HPERSIST h FIELDS 1 f": 3, "RENAME a b": 3,
	} {
		args := bytes.Fields([]byte(line))
		spec := types.Table().Lookup(args[0])
		// A multi-key command such as DEL is encoded one key at a time, without the command's name.
		if spec.Merge != command.MergeNone {
			args = args[1:]
		}
		entry, err := spec.Encode(command.Begin(nil), args, 0)
		if err != nil {
			t.Fatalf("Encode(%s): %v", line, err)
		}
		budget := footprint.NewBudget(90<<20, footprint.HostProcess{})
		n := newFakeNode(t, testLimit)
		n.Usage.Within(budget)
		n.fill("key", testLimit+1)
		leader := newFakeNode(t, testLimit)
		leader.fill("key", 1)
		// Make the budget just short. Each iteration then uses another eighth of the headroom,
		// which crosses one threshold.
		budget.AddTables(budget.Available() + 1)
		for thresholds := range 3 {
			var growth command.Growth
			n.NewAdmission(n, types.Table()).Estimate(&growth, n.table, entry)
			leader.followerReports(n.Flags())
			_, leaderErr := leader.NewAdmission(leader, types.Table()).AdmitProposal(leader.table, entry)
			var want error
			if thresholds >= rejectedAt {
				want = ErrBudgetShort
			}
			if localErr := n.Admit(growth); localErr != want || leaderErr != want {
				t.Errorf("%s after %d thresholds: Admit = %v, AdmitProposal on the leader = %v; want %v from both",
					line, thresholds, localErr, leaderErr, want)
			}
			budget.AddTables(budget.Headroom()/8 + 1)
		}
	}
}
