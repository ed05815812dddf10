package fitness

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

const (
	// CalmInterval is the time between steps while nothing looks wrong. It is an odd multiple of Raft's
	// tick, so that steps can share their wake-ups with ticks, but alternate between the halves of the
	// usual period of CPU quotas, 100 ms.
	CalmInterval = 850 * time.Millisecond
	// alertInterval is the mean time between steps for alertFor after any suspicious measurement.
	alertInterval = 100 * time.Millisecond
	alertFor      = 4 * time.Second

	// A node is slow after slowSeconds bad seconds among the last eight. Once it is, fewer suffice to
	// restart its probation.
	slowSeconds    = 5
	relapseSeconds = 3
	// Load suspends the count for at most maxSuspension if it begins after a run of bad seconds.
	badRun        = 0b111
	maxSuspension = 6 * time.Second

	// A pause of the disk or the process counts if it lasts for minPause. So many pauses within
	// pausePeriod earn a penalty, unless the peers pause too.
	minPause    = 500 * time.Millisecond
	maxPauses   = 3
	pausePeriod = time.Minute
	// A pause can begin at any time between two steps, so the nodes measure different parts of a common
	// pause. A node therefore tells its peers about every delay of minHiccup, even if it was busy.
	minHiccup = 200 * time.Millisecond
)

// Input describes the node and its cluster at the time of a step.
type Input struct {
	// Now is a monotonic time. It must be positive, and should not repeat the times of an earlier
	// process of the same node.
	Now  time.Duration
	Wall time.Time

	Self ring.NodeID
	Zone string
	// Members lists the other members. Different nodes should begin the list at different members.
	Members []ring.NodeID
	// Groups lists the other voters of each group in which the node votes.
	Groups [][]ring.NodeID
	Peer   func(ring.NodeID) Peer

	// Sync is how long a write recently had to wait for the node's disk.
	Sync time.Duration
	// Stalled is set while the disk is not responding.
	Stalled bool
	// Busy is set while the node's own work can explain some delay, because it is using much CPU time
	// or writing a snapshot.
	Busy bool
	// Millicores is the CPU capacity of the process, which a quota may limit, in thousandths of a core.
	// BusyForQuota is set while the process is using much of that quota, however small it is.
	Millicores   int64
	BusyForQuota bool
	// ClockOffset is nonzero while the node's wall clock is known to be far from its peers' clocks.
	ClockOffset time.Duration
}

// Peer is what the node knows about another member from the cluster's gossip.
type Peer struct {
	Alive    bool
	Zone     string
	Standing Standing // zero unless Alive
}

// Output is the result of a step.
type Output struct {
	Verdict Verdict
	Pings   []AddressedPing
	// ProbeDisk asks for a write to the log if there has been none since the previous step, so that
	// Input.Sync is up to date.
	ProbeDisk bool
	Wait      time.Duration // the next step is late if it begins after this time
}

// AddressedPing is a ping with its recipient.
type AddressedPing struct {
	To ring.NodeID
	Ping
}

// A Judge decides whether its own node should lead. It is not safe for concurrent use.
type Judge struct {
	startedAt time.Duration
	links     map[ring.NodeID]*link

	alertUntil time.Duration // until when the steps are alertInterval apart
	steps      uint32
	dueAt      time.Duration // when the next step should begin
	lateness   time.Duration // moving average of how late the steps began

	votedAt time.Duration
	// slow and far have one bit for each of the last eight seconds, which is set if the node was slow
	// because of a fault, or because of distance.
	slow, far uint8
	slowAt    time.Duration // when a bit of slow was last set
	pauses    []pause       // within pausePeriod, oldest first
	paused    bool          // whether the previous step noticed a pause
	// hiccups holds the times of the last two steps that began late or noticed a pause, oldest first.
	hiccups  [2]time.Duration
	frozenAt time.Duration // when a step last began minPause late

	crashes      int // see Crashed; zero once they have been counted
	lastLifetime time.Duration

	clock, fault, distance penalty
	standing               Standing
}

// pause records when a pause was noticed, and how long it had lasted by then.
type pause struct{ at, length time.Duration }

// NewJudge returns a Judge for a process that starts at now (see Input.Now).
func NewJudge(now time.Duration) *Judge {
	return &Judge{startedAt: now, alertUntil: now + window, links: map[ring.NodeID]*link{}}
}

// Crashed reports that the node's previous count processes have all crashed, and how long before this
// process the last of them started.
func (j *Judge) Crashed(count int, lifetime time.Duration) {
	j.crashes = count
	j.lastLifetime = lifetime
}

// Forgive forgets all evidence against the node. A fault that persists is found again.
func (j *Judge) Forgive() {
	*j = Judge{startedAt: j.startedAt, links: j.links, hiccups: j.hiccups}
}

// Receive processes a ping that has arrived at now. It returns true if this is the first recent
// ping from the sender's process, in which case the next step should not wait.
func (j *Judge) Receive(from ring.NodeID, p Ping, now time.Duration) (isFirst bool) {
	l := j.links[from]
	isFirst = l == nil || p.Sent-p.Uptime != l.last.Sent-l.last.Uptime
	if isFirst {
		l = new(link)
		j.links[from] = l
	}
	l.last = p
	l.arrivedAt = now
	// An earlier echo is absent or meant for a previous process. A later one is possible because the
	// two monotonic clocks run at slightly different rates.
	if p.Echo >= j.startedAt && p.Echo < now+window {
		l.samples = append(l.samples, sample{now, max(now-p.Echo, 0)})
	}
	return isFirst
}

// Step updates the verdict and returns the pings to send.
func (j *Judge) Step(in *Input) Output {
	var late time.Duration
	if j.dueAt != 0 {
		late = max(in.Now-j.dueAt, 0)
	}
	j.lateness += (min(late, minPause) - j.lateness) / 8
	for id, l := range j.links {
		l.expire(in.Now)
		if in.Now-l.arrivedAt > window {
			delete(j.links, id)
		}
	}
	if in.BusyForQuota && !j.knowsLargerPeer(in) {
		busy := *in
		busy.Busy = true
		in = &busy
	}
	panel := choosePanel(in)
	costs := j.measure(in, &panel)
	cause, evidence := j.diagnose(in, &panel, &costs)
	j.countSecond(in, cause, evidence, costs.underLoad)
	j.countPauses(in, &costs, late)
	j.countCrashes(in)
	if in.ClockOffset != 0 {
		j.clock.strike(in, Clock, Evidence{Measured: in.ClockOffset})
	}

	out := Output{Verdict: j.decide(in)}
	doubtsDisk := cause == Disk || j.fault.cause == Disk || j.fault.cause == Stalls
	out.ProbeDisk = doubtsDisk
	// Load explains lateness and jitter, and frequent pings would only add to it.
	alert := (late > margin && !in.Busy) || j.paused || cause.IsFault()
	recipients := slices.Clone(panel.peers)
	for _, id := range slices.SortedFunc(maps.Keys(j.links), ring.NodeID.Compare) {
		l := j.links[id]
		out.ProbeDisk = out.ProbeDisk || l.last.DoubtsDisk
		alert = alert || (l.isUnsteady() && !in.Busy && !l.last.Busy)
		if l.last.Asks && !slices.Contains(recipients, id) {
			recipients = append(recipients, id)
		}
	}
	pauses := j.hiccups[0] != 0 && in.Now-j.hiccups[0] < pausePeriod+window
	for i, id := range recipients {
		ping := Ping{
			Sent: in.Now, Uptime: in.Now - j.startedAt, Sync: in.Sync, Cost: costs.commit,
			Millicores: in.Millicores,
			Asks:       i < len(panel.peers), Busy: in.Busy, DoubtsDisk: doubtsDisk, Pauses: pauses,
		}
		if l := j.links[id]; l != nil {
			ping.Echo = l.echo(in.Now)
		}
		out.Pings = append(out.Pings, AddressedPing{id, ping})
	}
	if alert {
		j.alertUntil = in.Now + alertFor
	}
	out.Wait = j.nextWait(in.Now < j.alertUntil)
	j.dueAt = in.Now + out.Wait
	return out
}

// knowsLargerPeer reports whether a peer has at least twice this node's CPU capacity. Only then is a quota
// the node's own fault. Otherwise, the load that exhausts it would exhaust a successor's quota too.
func (j *Judge) knowsLargerPeer(in *Input) bool {
	for _, l := range j.links {
		if l.last.Millicores >= 2*in.Millicores {
			return true
		}
	}
	return false
}

// nextWait returns the time until the next step. On alert, it varies by a quarter in either direction,
// because pings at a fixed interval would see only one phase of a periodic delay.
func (j *Judge) nextWait(alert bool) time.Duration {
	if !alert {
		return CalmInterval
	}
	// Multiples of the golden ratio are spread evenly over the range of a uint32.
	j.steps++
	fraction := time.Duration(j.steps * 0x9e3779b9)
	return alertInterval*3/4 + alertInterval/2*fraction>>32
}

// countSecond records the diagnosis once per second, and strikes if enough seconds were bad.
func (j *Judge) countSecond(in *Input, cause Cause, evidence Evidence, underLoad bool) {
	if in.Now-j.votedAt < time.Second {
		return
	}
	// Keep the average rate although steps are irregular, but do not make up for a pause.
	j.votedAt = max(j.votedAt+time.Second, in.Now-CalmInterval)
	if cause.IsFault() {
		j.slowAt = in.Now
	}
	// Load, such as a snapshot, hides a delay, but it does not explain the bad seconds before it.
	hidden := cause == None && underLoad
	if hidden && j.slow&badRun == badRun && in.Now-j.slowAt < maxSuspension {
		return
	}
	count := func(seconds *uint8, isBad bool, p *penalty) {
		*seconds = *seconds<<1 | bit(isBad, 1)
		needed := slowSeconds
		if p.cause != None {
			needed = relapseSeconds
		}
		if isBad && bits.OnesCount8(*seconds) >= needed {
			p.strike(in, cause, evidence)
		}
	}
	count(&j.slow, cause.IsFault(), &j.fault)
	count(&j.far, cause == Distance, &j.distance)
}

// countPauses strikes for interruptions that are too brief to add up to enough bad seconds. late is
// how late the current step began.
func (j *Judge) countPauses(in *Input, c *costs, late time.Duration) {
	if late >= minPause {
		j.frozenAt = in.Now
	}
	var length time.Duration
	if limit, comparable := c.limit(in.Busy); comparable && in.Sync > limit {
		length = in.Sync
		// A sync that was in flight while the process was frozen looks like a stall for a moment.
		if in.Stalled && in.Now-j.frozenAt > window {
			j.fault.strike(in, Stalls, Evidence{Measured: length, Usual: c.usual})
		}
	}
	if !in.Busy {
		length = max(length, late)
	}
	j.pauses = slices.DeleteFunc(j.pauses, func(p pause) bool { return in.Now-p.at > pausePeriod })
	isNew := length >= minPause && !j.paused
	if isNew {
		j.pauses = append(j.pauses, pause{in.Now, length})
	}
	if isNew || late >= minHiccup {
		j.hiccups = [2]time.Duration{j.hiccups[1], in.Now}
	}
	j.paused = length >= minPause
	if len(j.pauses) < maxPauses {
		return
	}
	// The peers' pings may arrive only after the step that has noticed a pause of the process.
	first := j.pauses[len(j.pauses)-maxPauses]
	last := j.pauses[len(j.pauses)-1]
	for _, l := range j.links {
		wasRunning := l.last.Uptime > in.Now-first.at+first.length // or else it cannot know
		if in.Now-last.at < window && wasRunning && !l.last.Pauses {
			j.fault.strike(in, Stalls, Evidence{Measured: last.length, Usual: c.usual})
		}
	}
}

// countCrashes strikes for repeated crashes, as soon as it finds a peer that has outlived the previous
// process. If there is none, the whole cluster has failed. A single crash is forgiven, and each further
// crash doubles the probation.
func (j *Judge) countCrashes(in *Input) {
	for _, l := range j.links {
		if j.crashes >= 2 && l.last.Uptime > in.Now-j.startedAt+j.lastLifetime {
			j.fault.strike(in, Crashes, Evidence{Count: j.crashes})
			j.fault.holds = j.crashes - 2
			j.crashes = 0
		}
	}
}

// decide turns the most serious penalty in force into a verdict.
func (j *Judge) decide(in *Input) Verdict {
	for _, p := range []*penalty{&j.clock, &j.fault, &j.distance} {
		if p.cause != None && p.remaining(in.Now) <= 0 {
			p.end(in.Now)
		}
		if p.cause == None {
			continue
		}
		s := Standing{Cause: p.cause, Held: j.standing.Held, claim: claimOf(p, in.Now)}
		s.Held = mayHold(in, s)
		if s.Held {
			p.hold(in.Now)
		} else if !p.isAcute(in.Now) {
			p.end(in.Now) // the node has recovered, and a sicker one needs its place
			continue
		}
		j.standing = s
		return Verdict{s, p.evidence, p.since, p.remaining(in.Now)}
	}
	j.standing = Standing{}
	return Verdict{}
}

func claimOf(p *penalty, now time.Duration) claim {
	switch {
	case p.cause == Distance:
		return distanceClaim
	case !p.isAcute(now):
		return weakClaim
	case p.cause == Clock:
		return clockClaim
	case p.followsLoad && !p.held:
		return weakClaim
	}
	return faultClaim
}
