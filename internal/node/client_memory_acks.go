package node

import (
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
)

// A write acknowledges the earlier replies of its session in all partitions, but the
// acknowledgement reaches only the write's own partition. So a client that pops jobs from 64 queues
// leaves a reply in each partition. When memory becomes scarce, the leader forwards the
// acknowledgements to its other partitions.

// maxAcks limits the sessions that are recorded in one round of the sweeper.
const maxAcks = 4096

// recentAcks holds the latest command.Session.Acked of the sessions that have written in this round.
type recentAcks struct {
	wanted atomic.Bool
	mu     sync.Mutex
	byID   map[[16]byte]uint64 // guarded by mu
}

// record stores the acknowledgement of a write. It never waits for the lock, because a later write
// repeats the acknowledgement.
func (a *recentAcks) record(id command.Session) {
	if !a.wanted.Load() || !a.mu.TryLock() {
		return
	}
	defer a.mu.Unlock()
	if a.byID == nil {
		a.byID = map[[16]byte]uint64{}
	}
	if len(a.byID) < maxAcks {
		a.byID[id.ID] = max(a.byID[id.ID], id.Acked)
	}
}

func (a *recentAcks) take() (byID map[[16]byte]uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	byID, a.byID = a.byID, nil
	return byID
}

// forwardAcks writes the recent acknowledgements to the partitions in which they free large replies.
func (s *sweeper) forwardAcks(all []*Partition) {
	n, k := s.n, &s.n.clientMemory
	k.acks.wanted.Store(k.scarce())
	acks := k.acks.take()
	if len(acks) == 0 {
		return
	}
	var until uint64
	for _, p := range all {
		if p.clientBytes[statemachine.KeptLarge].Load() == 0 || !n.Leads(p) || p.Stalled() {
			continue
		}
		p.mu.Lock()
		useful := p.group.Acknowledgements(acks)
		p.mu.Unlock()
		for _, id := range useful {
			pos, err := n.Submit(p, n.Now(), command.AppendClock(command.BeginSession(nil, id)), nil)
			if err != nil {
				break // the replies are dropped later
			}
			until = max(until, pos)
		}
	}
	n.FlushLog(until) // after an error, the process ends
}
