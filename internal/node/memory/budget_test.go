package memory

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

func TestLimiter_ShortBudgetDelaysThenRefusesOrEvictsAndRecovers(t *testing.T) {
	const limit = 40 << 20
	for policy, evicts := range map[string]bool{"noeviction": false, "allkeys-random": true} {
		synctest.Test(t, func(t *testing.T) {
			budget := footprint.NewBudget(90<<20, footprint.HostProcess{})
			n := newFakeNode(t, limit)
			n.Usage.Within(budget)
			n.Evictor.SetEviction(policy)
			n.fill("key", limit-1<<20)
			go n.Maintain(t.Context())
			go n.Evictor.Run(t.Context())

			taken := budget.Room() + 1<<19
			budget.AddTables(taken)
			if err := n.Admit(command.Growth{Adds: true}); !errors.Is(err, wal.ErrBusy) || n.Full() {
				t.Errorf("%s: at first, a write gets %v, want it to wait", policy, err)
			}
			if err := n.Admit(command.Growth{}); err != nil {
				t.Errorf("%s: a deletion gets %v", policy, err)
			}
			time.Sleep(10 * time.Second)
			evicted := n.Evictor.Evicted.Load() > 0
			if n.Full() == evicts || evicted != evicts || n.Usage.Data() < limit*7/8 {
				t.Errorf("%s: later, full is %t, evicted is %t, and %d bytes are left", policy, n.Full(), evicted, n.Usage.Data())
			}
			budget.AddTables(-taken)
			time.Sleep(time.Second)
			if n.Usage.Limit() != limit || n.UnderPressure() {
				t.Errorf("%s: after the shortage, the limit is %d, and pressure is %t", policy, n.Usage.Limit(), n.UnderPressure())
			}
		})
	}
}

func TestIntake_RefusesNewWritesIfTheDataHasExhaustedTheBudget(t *testing.T) {
	const limit = 4 << 20
	budget := footprint.NewBudget(90<<20, footprint.HostProcess{})
	n := newFakeNode(t, limit)
	n.Usage.Within(budget)
	budget.AddTables(budget.Size() + 1)
	if err := n.Intake.AdmitUncommitted(false); err != nil {
		t.Errorf("below the memory limit, a write gets %v", err)
	}
	n.fill("key", limit*3/2)
	if err := n.Intake.AdmitUncommitted(false); !errors.Is(err, ErrNoRoom) {
		t.Errorf("above the ceiling, a write gets %v, want %v", err, ErrNoRoom)
	}
	budget.AddTables(-budget.Size())
	if err := n.Intake.AdmitUncommitted(false); err != nil {
		t.Errorf("with room in the budget, a write gets %v", err)
	}
}
