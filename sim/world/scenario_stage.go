//go:build faketime

package world

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node"
)

const (
	// opening is the time of a run at which its scenario begins. It is fixed, so that the nodes'
	// periodic work, such as a sync every second, has the same times in a scenario with every seed.
	opening = 2000 * time.Millisecond
	// startsApart keeps the nodes' ticks apart. Nodes that tick together split their votes more
	// often than real ones.
	startsApart = 11 * time.Millisecond
	// closing is the time after a scenario in which messages on their way arrive.
	closing = 60 * time.Millisecond
)

// stage is the state of a run with a scenario.
type stage struct {
	*Scenario
	w      *World
	people []*person
	voters []int             // of the partition
	armed  []ScheduledFault  // they begin when the voters change, or at a FINISH
	swap   chan struct{}     // capacity 1: the voters have changed
	cuts   map[[2]string]int // number of faults that cut the path between two addresses
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// play executes a run with a scenario.
func (w *World) play() {
	s := &stage{Scenario: w.cfg.Scenario, w: w, cuts: map[[2]string]int{}, swap: make(chan struct{}, 1)}
	w.stage = s
	if err := s.prepare(); err != nil {
		w.fail("the scenario cannot begin: %v", err)
		return
	}
	w.phase("scenario")
	for _, p := range s.people {
		go p.act()
	}
	s.direct()
	w.phase("end")
	time.Sleep(closing)
}

// prepare forms the cluster and connects the clients.
func (s *stage) prepare() error {
	w := s.w
	for _, m := range w.machines {
		m.start()
		time.Sleep(startsApart)
	}
	if err := s.spreadLeaders(); err != nil {
		return err
	}
	time.Sleep(s.until(-200))
	ctx, cancel := timeLimit(s.until(0))
	defer cancel()
	for _, m := range w.machines { // the birth of the cluster is on disk with every policy
		if !m.ready() {
			return fmt.Errorf("node %d is not ready", m.number)
		}
		if err := m.running.node.Snapshot(ctx); err != nil {
			return err
		}
	}
	for i := range s.Clients {
		p, err := newPerson(ctx, s, i)
		if err != nil {
			return err
		}
		s.people = append(s.people, p)
	}
	if err := s.openAccounts(ctx); err != nil {
		return err
	}
	for range s.Spares {
		w.addMachine()
	}
	time.Sleep(s.until(0))
	if first := w.observer.nodes[0].replicas; w.cfg.Nodes > 1 && (len(s.voters) != w.cfg.Nodes || !first[1].Leads) {
		return fmt.Errorf("after %v node 1 does not lead all others: the voters are %v", s.opening(), s.voters)
	}
	return nil
}

// until returns how long a time of the scenario is away.
func (s *stage) until(ms int64) time.Duration {
	return time.Until(s.w.began.Add(s.opening() + milliseconds(ms)))
}

func (s *stage) opening() time.Duration {
	if len(s.Accounts) > 0 {
		return 3 * opening // leaders must move first
	}
	if s.w.cfg.Nodes > 3 {
		return opening + time.Second // the last nodes become voters in a later step
	}
	return opening
}

// direct starts the faults, and returns at the end of the scenario. Nothing depends on a fault before its time.
func (s *stage) direct() {
	faults := slices.SortedStableFunc(slices.Values(s.Faults),
		func(a, b ScheduledFault) int { return cmp.Compare(a.AtMs, b.AtMs) })
	for _, f := range faults {
		if f.AtMs >= s.EndMs {
			break
		}
		s.await(f.AtMs)
		if f.Swap || f.Finish {
			s.armed = append(s.armed, f)
		} else {
			s.begin(f)
		}
	}
	s.await(s.EndMs)
}

// await waits until a time of the scenario. Meanwhile it starts the faults that wait for new
// voters: soon enough to lose the first messages about them.
func (s *stage) await(ms int64) {
	for s.until(ms) > 0 {
		select {
		case <-time.After(s.until(ms)):
		case <-s.swap:
			for _, f := range s.armed {
				s.begin(f)
			}
			s.armed = nil
		}
	}
}

// reconfigured is called when the first replica has applied a configuration.
func (s *stage) reconfigured(voters []int) {
	if len(s.armed) > 0 && len(s.swap) == 0 && !slices.Equal(voters, s.voters) {
		s.swap <- struct{}{}
	}
	s.voters = voters
}

// configure changes the settings of a node for the scenario. s may be nil.
func (s *stage) configure(m *machine, c vegadb.Config) vegadb.Config {
	if s == nil {
		return c
	}
	c.Replicas = s.w.cfg.Nodes
	c.Fsync = cmp.Or(s.Fsync, "always")
	c.LogSegmentBytes = 256 << 10
	c.SnapshotLogBytes = 32 << 10
	// This replaces the small sizes of other runs, so that a follower that was away gets entries
	// instead of a snapshot.
	c.Machine.Adjust = func(o *node.Options) {
		o.Cluster.KeepLeaders = true
		o.Cluster.NoProbes = true // a diagram would show them as reads
	}
	c.Machine.FS = vfs.Inject(c.Machine.FS, func(op vfs.Op) error {
		if op.Kind == vfs.OpRename {
			var index uint64
			if _, err := fmt.Sscanf(path.Base(op.Name), "p00001-%d", &index); err == nil {
				s.w.observer.add(m.number, Snapshot(index))
			}
		}
		return nil
	})
	return c
}

// fatal ends a process that must not continue, and leaves the machine off. That is right only if
// its log is damaged.
func (s *stage) fatal(m *machine, err error) {
	if !slices.ContainsFunc(s.Faults, func(f ScheduledFault) bool {
		return f.What == "flip" && slices.Contains(s.machines(f.Node), m)
	}) {
		s.w.fail("node %d ends: %v", m.number, err)
	}
	s.w.observer.add(m.number, Fatal{err.Error(), !m.running.ready})
	m.kill()
}

// machines returns the machines that a name of the scenario means.
func (s *stage) machines(name string) []*machine {
	switch at := placeOf(name); {
	case name == "all":
		return s.w.machines
	case at > 0:
		return s.w.machines[at-1 : at]
	}
	return nil
}
