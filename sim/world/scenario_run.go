//go:build simulated

package world

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

const (
	// setupTime is the time in a run at which the scenario starts. It is fixed so that the nodes'
	// periodic work, such as the sync every second, happens at the same points in a scenario for
	// every seed.
	setupTime = 2000 * time.Millisecond
	// startInterval is the delay between starting one node and the next, which staggers their
	// ticks. Nodes that tick in lockstep would split their votes more often than real nodes do.
	startInterval = 11 * time.Millisecond
	// settleTime is how long to wait after a scenario ends, so that messages in flight can arrive.
	settleTime = 60 * time.Millisecond
)

// scenarioRun holds the state of a run that follows a [Scenario], a script of timed operations and
// faults. Scenario times are in milliseconds, and are negative during setup.
type scenarioRun struct {
	*Scenario
	w       *World
	clients []*scenarioClient
	voters  []int               // the partition's current voters
	armed   []ScheduledFault    // faults waiting for a voter change or a FINISH
	swap    chan struct{}       // signals a voter change; has capacity 1
	cuts    map[[2]string]int   // number of faults that cut the path between each pair of addresses
	active  map[activeFault]int // number of faults of each kind on each machine
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// play runs the configured scenario.
func (w *World) play() {
	s := &scenarioRun{
		Scenario: w.cfg.Scenario,
		w:        w,
		cuts:     map[[2]string]int{},
		active:   map[activeFault]int{},
		swap:     make(chan struct{}, 1),
	}
	w.scenario = s
	w.disturbed = len(s.Faults) > 0
	if err := s.prepare(); err != nil {
		w.fail("cannot set up the scenario: %v", err)
		return
	}
	w.phase("scenario")
	for _, p := range s.clients {
		go p.run()
	}
	s.runFaults()
	w.phase("end")
	time.Sleep(settleTime)
}

// prepare forms the cluster and connects the clients.
func (s *scenarioRun) prepare() error {
	w := s.w
	for _, m := range w.machines {
		m.start()
		time.Sleep(startInterval)
	}
	if err := s.spreadLeaders(); err != nil {
		return err
	}
	time.Sleep(s.until(-200))
	ctx, cancel := timeLimit(s.until(0))
	defer cancel()
	for _, m := range w.machines { // make the cluster's creation durable under every fsync policy
		if !m.ready() {
			return fmt.Errorf("node %d is not ready", m.number)
		}
		if err := m.running.node.Snapshot(ctx); err != nil {
			return err
		}
	}
	for i := range s.Clients {
		p, err := newScenarioClient(ctx, s, i)
		if err != nil {
			return err
		}
		s.clients = append(s.clients, p)
	}
	if err := s.openAccounts(ctx); err != nil {
		return err
	}
	for range s.Spares {
		w.addMachine()
		s.active[activeFault{w.machines[len(w.machines)-1], notJoined}] = 1
	}
	time.Sleep(s.until(0))
	// first holds node 1's replicas by group, and group 1 is partition 0.
	if first := w.observer.nodes[0].replicas; w.cfg.Nodes > 1 && (len(s.voters) != w.cfg.Nodes || !first[1].Leads) {
		return fmt.Errorf("after %v, node 1 is not the leader of all other nodes; the voters are %v",
			s.setupTime(), s.voters)
	}
	return nil
}

// until returns the time remaining until the given scenario time.
func (s *scenarioRun) until(ms int64) time.Duration {
	return time.Until(s.w.began.Add(s.setupTime() + milliseconds(ms)))
}

// setupTime returns the time in the run at which this scenario starts.
func (s *scenarioRun) setupTime() time.Duration {
	if len(s.Accounts) > 0 {
		return 3 * setupTime // leadership must be moved first
	}
	if s.w.cfg.Nodes > 3 {
		return setupTime + time.Second // the additional nodes become voters in a later step
	}
	return setupTime
}

// runFaults injects the scenario's faults on schedule, and returns when the scenario ends. A fault
// has no effect on the run before its start time.
func (s *scenarioRun) runFaults() {
	faults := slices.Clone(s.Faults)
	for i := range faults {
		faults[i].index = i
	}
	slices.SortStableFunc(faults, func(a, b ScheduledFault) int { return cmp.Compare(a.AtMs, b.AtMs) })
	for _, f := range faults {
		s.await(f.AtMs)
		if f.Swap || f.Finish {
			s.armed = append(s.armed, f)
		} else {
			s.begin(f)
		}
	}
	s.await(s.EndMs)
}

// await waits until the given scenario time. If the voters change while it waits, it starts the
// armed faults immediately, which is early enough to drop the first messages about the change.
// That includes any Finish fault that is still armed, so a scenario that uses one must not change
// the voters before its first FINISH.
func (s *scenarioRun) await(ms int64) {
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

// reconfigured is called when a configuration is applied for the first time.
func (s *scenarioRun) reconfigured(voters []int) {
	if len(s.armed) > 0 && len(s.swap) == 0 && !slices.Equal(voters, s.voters) {
		s.swap <- struct{}{}
	}
	s.voters = voters
}

// configure adapts a node's settings to the scenario. s may be nil.
func (s *scenarioRun) configure(m *machine, c vegadb.Config) vegadb.Config {
	if s == nil {
		return c
	}
	c.Replicas = s.w.cfg.Nodes
	c.Fsync = cmp.Or(s.Fsync, "always")
	c.LogSegmentBytes = 256 << 10
	c.SnapshotLogBytes = 32 << 10
	// This overrides the small sizes that other runs use, so that a returning follower receives log
	// entries rather than a snapshot.
	c.Machine.Adjust = func(o *node.Options) {
		o.Cluster.OnVerdict = m.checkVerdict
		o.Cluster.KeepLeaders = true
		o.Cluster.CPUTime = nil   // the real CPU time would differ between runs
		o.Cluster.NoProbes = true // probes would appear as reads in the diagram
	}
	c.Machine.FS = vfs.Inject(c.Machine.FS, func(op vfs.Op) error {
		// A snapshot is complete when its temporary file is renamed. Record an event for each snapshot
		// of group 1. The temporary name of a received snapshot has an additional tag.
		if name, isTemporary := strings.CutSuffix(path.Base(op.Name), ".tmp"); isTemporary && op.Kind == vfs.OpRename {
			var index uint64
			if _, err := fmt.Sscanf(name, "p00001-%d", &index); err == nil {
				s.w.observer.add(m.number, Snapshot{index, name != snapshot.FileName(1, index)})
			}
		}
		return nil
	})
	return c
}

// fatal handles a fatal error by killing the process and leaving the machine down. The run fails
// unless the scenario corrupted that machine's log.
func (s *scenarioRun) fatal(m *machine, err error) {
	if !slices.ContainsFunc(s.Faults, func(f ScheduledFault) bool {
		return f.What == "flip" && slices.Contains(s.machines(f.Node), m)
	}) {
		s.w.fail("node %d exited unexpectedly: %v", m.number, err)
	}
	s.w.observer.add(m.number, Fatal{err.Error(), !m.running.ready})
	m.kill()
}

// machines returns the machines that a node name in the scenario refers to.
func (s *scenarioRun) machines(name string) []*machine {
	switch at := NodeNumber(name); {
	case name == "all":
		return s.w.machines
	case at > 0:
		return s.w.machines[at-1 : at]
	}
	return nil
}
