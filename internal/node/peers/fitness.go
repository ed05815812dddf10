package peers

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// FitnessConfig holds the dependencies of a Fitness.
type FitnessConfig struct {
	Local
	// Measure fills in Sync and Busy. It is called only by Run.
	Measure func(*fitness.Input)
	// ProbeDisk causes a write to the log, unless there has been one recently. It is called only by
	// Run.
	ProbeDisk func()
	// OnVerdict is called when the verdict's Cause or Held changes. It must not block, and may be nil.
	OnVerdict func(fitness.Verdict)
}

// Fitness runs this node's fitness.Judge, which holds the node back from leading while it is sick.
// It exchanges the Judge's pings (FramePing), and publishes its verdict through Own.Verdict and the
// leaders frame. It is safe for concurrent use.
type Fitness struct {
	FitnessConfig
	wake chan struct{} // requests an early step

	mu          sync.Mutex
	judge       *fitness.Judge // guarded by mu
	clockOffset time.Duration  // guarded by mu; see SetClockOffset

	// The following fields are accessed only by Run.
	view  *meta.State // the meta state that input describes
	input fitness.Input
}

// NewFitness returns a Fitness and registers its handlers. It must be called after NewStarts and
// before Network.Listen.
func NewFitness(c FitnessConfig) *Fitness {
	f := &Fitness{FitnessConfig: c, wake: make(chan struct{}, 1), judge: fitness.NewJudge(c.Peers.now())}
	f.judge.Crashed(c.Network.Starts.crashes())
	c.Network.HandleFrame(FramePing, f.receive)
	c.Network.HandleCall(CallForgive, ReplyJSON(f.forgive))
	return f
}

// SetClockOffset holds the node back because its wall clock is off by offset. A zero offset reports
// that the clock is right again, which starts the node's probation.
func (f *Fitness) SetClockOffset(offset time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.clockOffset == 0 && offset != 0 {
		timeutil.Signal(f.wake)
	}
	f.clockOffset = offset
}

func (f *Fitness) receive(from ring.NodeID, b []byte) {
	ping, ok := fitness.DecodePing(b)
	if !ok {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if isFirst := f.judge.Receive(from, ping, f.Peers.now()); isFirst {
		timeutil.Signal(f.wake)
	}
}

// Forgive lifts the automatic hold of any member at an operator's request. It reports whether there was
// a verdict against the member. A member that is down has none.
func (f *Fitness) Forgive(ctx context.Context, node ring.NodeID) (changed bool, err error) {
	if node != f.Network.Self() && f.Peers.Silent(node) {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, CallTimeout/2)
	defer cancel()
	err = f.Network.CallJSON(ctx, node, CallForgive, nil, &changed)
	return changed, err
}

// forgive handles CallForgive.
func (f *Fitness) forgive() bool {
	f.Network.Starts.forgetCrashes()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.judge.Forgive()
	return f.publishLocked(fitness.Verdict{})
}

// Run judges the node until ctx is done. It has its own goroutine, so that a Raft loop that is busy
// with the clients' work is not mistaken for a lack of CPU.
func (f *Fitness) Run(ctx context.Context) {
	for {
		wait := fitness.CalmInterval
		if view := f.Meta.View(); view != nil {
			wait = f.step(view)
		}
		// An idle node spends most of its CPU time on waking up, so it does all periodic work together.
		var due <-chan time.Time
		if wait == fitness.CalmInterval {
			due = f.Schedule.Next(wait)
		} else {
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-f.wake:
		case <-due:
		}
	}
}

// step runs one step of the Judge, and returns the time until the next.
func (f *Fitness) step(view *meta.State) time.Duration {
	if view != f.view {
		f.logAvoided(view)
		f.view = view
		f.describe(view)
	}
	in := &f.input
	f.Measure(in)
	in.Stalled = f.Own.HasFlag(DiskStalled)
	in.Wall = time.UnixMilli(f.Loop.Now().Wall)

	f.mu.Lock()
	in.Now = f.Peers.now()
	in.ClockOffset = f.clockOffset
	out := f.judge.Step(in)
	f.publishLocked(out.Verdict)
	f.mu.Unlock()

	for _, p := range out.Pings {
		f.Network.SendUrgent(p.To, p.Append([]byte{FramePing}))
	}
	if out.ProbeDisk {
		f.ProbeDisk()
	}
	return out.Wait
}

// logAvoided logs if an operator has begun or ceased to avoid this node since f.view.
func (f *Fitness) logAvoided(view *meta.State) {
	self := f.Network.Self()
	switch was, is := isAvoided(f.view, self), isAvoided(view, self); {
	case is && !was:
		f.Logger.Info("an operator is keeping this node from leading", "cause", fitness.Operator.String())
	case was && !is:
		f.Logger.Info("an operator has allowed this node to lead again")
	}
}

// isAvoided reports whether an operator keeps a node from leading. view may be nil.
func isAvoided(view *meta.State, node ring.NodeID) bool {
	if view == nil {
		return false
	}
	m := view.Member(node)
	return m != nil && m.AvoidedMs != 0
}

// describe updates the parts of the input that depend on the meta state.
func (f *Fitness) describe(view *meta.State) {
	self := f.Network.Self()
	f.input = fitness.Input{Self: self, Zone: f.Network.self.Zone, Peer: f.peer}
	// Members is sorted by ID. Begin after this node, so that no member is everybody's first choice.
	var before []ring.NodeID
	for _, m := range view.Members {
		if order := m.ID.Compare(self); order > 0 {
			f.input.Members = append(f.input.Members, m.ID)
		} else if order < 0 {
			before = append(before, m.ID)
		}
	}
	f.input.Members = append(f.input.Members, before...)
	// The meta group comes last, because clients wait for the partitions.
	for _, pl := range slices.Concat(view.Placements, []meta.Placement{view.Meta}) {
		voters := pl.Voters()
		if i := slices.Index(voters, self); i >= 0 {
			f.input.Groups = append(f.input.Groups, slices.Delete(voters, i, i+1))
		}
	}
}

func (f *Fitness) peer(id ring.NodeID) fitness.Peer {
	m := f.view.Member(id)
	if m == nil || f.Peers.Silent(id) {
		return fitness.Peer{}
	}
	p := fitness.Peer{Alive: true, Zone: m.Zone}
	// A node that the operator avoids does not use up a place in the minority.
	if m.AvoidedMs == 0 {
		p.Standing = f.Peers.Standing(id)
	}
	return p
}

// publishLocked makes v this node's verdict. If that changes its standing, publishLocked tells the
// peers and the log, and returns true. f.mu must be held.
func (f *Fitness) publishLocked(v fitness.Verdict) (changed bool) {
	before := f.Own.Verdict()
	f.Own.verdict.Store(&v)
	if v.Standing == before.Standing {
		return false
	}
	f.Loop.Do(f.Gossip.Broadcast)
	if v.Cause == before.Cause && v.Held == before.Held {
		return true // only the strength of its claim has changed
	}
	f.Gossip.LeadersChanged()
	if f.OnVerdict != nil {
		f.OnVerdict(v)
	}
	details := []any{"cause", v.Cause.String(), "measured", v.Measured, "usual", v.Usual}
	if v.Cause == fitness.Crashes {
		details = []any{"cause", v.Cause.String(), "crashes", v.Count}
	}
	switch {
	case v.Cause == fitness.None:
		f.Logger.Info("this node is fit to lead again", "was", before.Cause.String())
	case v.Cause == fitness.Distance && v.Held:
		f.Logger.Info("this node is far from the other zones, so it leaves leadership to them", details...)
	case v.Cause == fitness.Distance:
	case v.Held:
		f.Logger.Warn("this node is sick, so it is held back from leading",
			append(details, "probation", v.Remaining)...)
	default:
		f.Logger.Warn("this node is sick, but may lead because other nodes are held back", details...)
	}
	return true
}

// Standing returns the standing of any member, including this node. Unlike Own.Verdict and
// States.Standing, it includes an operator's order to avoid the node, unless the node has an even
// stronger reason not to lead.
func (l *Local) Standing(node ring.NodeID) fitness.Standing {
	standing := l.Own.Verdict().Standing
	if node != l.Network.Self() {
		standing = l.Peers.Standing(node)
	}
	avoided := fitness.Standing{Cause: fitness.Operator, Held: true}
	if isAvoided(l.Meta.View(), node) && standing.Reluctance() < avoided.Reluctance() {
		return avoided
	}
	return standing
}

// IsSick reports whether clients should avoid a member. Any fault counts, because a node announces
// only one cause, which may hide that it is slow as well. A node stays sick while it is silent or
// returning, so that clients do not go back to it between two crashes.
func (l *Local) IsSick(node ring.NodeID) bool {
	if node == l.Network.Self() {
		return l.Own.Verdict().Cause.IsFault()
	}
	return l.Peers.contactWith(node).reportedFault() || l.Peers.presumedSick(node)
}
