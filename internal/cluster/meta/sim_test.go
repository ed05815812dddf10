package meta

import (
	"maps"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// sim runs the controller (Plan) against simulated Raft groups. The controller sets each group's
// target, the list of replicas that it should have. Like real groups, the simulated ones move
// toward their targets one step at a time, with random delays and a possibly stale view of the
// state, and make progress only while a majority of their voters is up.
type sim struct {
	*machine
	t      tb
	randN  func(n int) int // returns a random number in [0, n)
	groups []*simGroup
	up     map[ring.NodeID]bool
	nowMs  int64
	// graceMs is how long a node may be down before its replicas are replaced.
	graceMs  int64
	maxMoves int // limit on concurrent moves
	created  int // replicas added by partitions so far
	nextNode int // number of the next node to join
	// together is passed as View.LeadersTogether.
	together bool
	rules    SplitRules
	// freeSlots is how many slots' worth of data a split can copy. Zero means that the partitions are empty.
	freeSlots int
	// busy holds Requests.Busy of each partition.
	busy map[int]int64
	// losesSettings is true if SetSetting proposals may be lost like any other. A real controller
	// does not propose the rest of a plan after such a loss.
	losesSettings bool
	// zone returns the zone for a joining node. If it is nil, nodes are assigned to three zones in
	// rotation.
	zone func(node int) string
	// applied holds the log index that each node has applied.
	applied map[ring.NodeID]uint64
	// check, if not nil, is called after every configuration change.
	check func()
	// rooms, if not nil, returns View.Rooms. promoted is then called for each new voter of a partition.
	rooms    func() Rooms
	promoted func(ring.NodeID)
}

// simGroup is a simulated Raft group. It holds the configuration state that a real group would keep
// in its log.
type simGroup struct {
	config []Replica
	index  uint64
	seen   Placement       // the leader's view of the placement, possibly stale
	used   map[uint64]bool // every replica ID that has ever been in the configuration
}

func newSim(t tb, draw func(n int) int, partitions, replicas int) *sim {
	m := boot(partitions, replicas)
	s := &sim{machine: m, t: t, randN: draw, up: map[ring.NodeID]bool{nodeID(0): true}, nowMs: 1,
		graceMs: 20_000, maxMoves: DefaultMaxMoves, nextNode: 1, losesSettings: true, applied: map[ring.NodeID]uint64{}}
	for g := range uint64(partitions + 1) {
		s.groups = append(s.groups, &simGroup{config: m.Group(g).Actual, seen: *m.Group(g), used: map[uint64]bool{1: true}})
	}
	return s
}

// liveMajority reports whether a majority of the voters in list is up.
func (s *sim) liveMajority(list []Replica) bool {
	voters := votersOf(list)
	up := slices.DeleteFunc(slices.Clone(voters), func(r Replica) bool { return !s.up[r.Node] })
	return 2*len(up) > len(voters)
}

// view returns the View that the meta group's leader would pass to Plan. If freeSlots is set, each
// slot counts as one byte of data.
func (s *sim) view() *View {
	v := &View{NowMs: s.nowMs, Alive: map[ring.NodeID]bool{}, MetaCaughtUp: map[uint64]bool{},
		MetaApplied: map[uint64]uint64{}, GraceMs: s.graceMs, MaxMoves: s.maxMoves}
	v.SilentMs = map[ring.NodeID]int64{}
	v.LeadersTogether = s.together
	v.SplitRules = s.rules
	if s.rooms != nil {
		v.NeedsRooms = true
		v.Rooms = s.rooms()
	}
	v.Usage = map[int]*Usage{}
	slots := s.Slots()
	for i := range s.Placements {
		v.Usage[i] = &Usage{FreeBytes: math.MaxInt64}
		if first, last := slots.Range(min(i, slots.Len()-1)); s.freeSlots > 0 && first <= last {
			u := &Usage{Bytes: int64(last-first) + 1, FreeBytes: int64(s.freeSlots), Observed: true}
			for slot := first; slot <= last; slot += minWidth {
				u.Slots = append(u.Slots, slot)
			}
			v.Usage[i] = u
		}
		v.Usage[i].Recent.Busy = s.busy[i]
		v.Usage[i].Minute.Busy = s.busy[i]
	}
	for id, up := range s.up {
		v.Alive[id] = up
		if !up {
			v.SilentMs[id] = math.MaxInt64 // leaves the decision to nowMs
		}
	}
	for _, r := range s.groups[0].config {
		v.MetaCaughtUp[r.ID] = s.up[r.Node]
		v.MetaApplied[r.ID] = s.applied[r.Node]
	}
	return v
}

// moving returns the number of partitions that are moving and able to make progress. A partition
// that only has to remove a learner is not counted.
func (s *sim) moving() (count int) {
	for i := range s.Placements {
		if pl := &s.Placements[i]; !pl.AwaitsSplit() && votersDiffer(votersOf(pl.Actual), pl.Target) &&
			s.liveMajority(pl.Actual) && s.liveMajority(pl.Target) {
			count++
		}
	}
	return count
}

// control runs the controller once, checks and applies its commands, and reports whether there were
// any.
func (s *sim) control() bool {
	s.t.Helper()
	if !s.liveMajority(s.groups[0].config) {
		return false // the meta group has no leader
	}
	d := Plan(s.State, s.view())
	before := s.moving()
	for _, op := range d.Commands {
		if set, ok := op.(*SetTargets); ok {
			for _, g := range set.Groups {
				if !s.liveMajority(g.Replicas) {
					s.t.Fatalf("Plan() gave group %d the target %v, which has no live majority", g.Group, g.Replicas)
				}
			}
		}
		if _, ok := op.(*SetExcluded); ok {
			s.checkMajorityKnowsState()
		}
		if _, isSetting := op.(*SetSetting); s.randN(20) == 0 && (s.losesSettings || !isSetting) {
			continue // simulate a lost proposal
		}
		s.TimestampMs = s.nowMs - 1000 // machine.do adds one second
		s.must(s.t, op)
		if split, ok := op.(*Split); ok {
			// Group p+1 is partition p. The new group starts with its parent's configuration.
			parent := s.groups[split.Partition+1]
			s.groups = append(s.groups, &simGroup{config: parent.config, index: parent.index + 1, used: maps.Clone(parent.used)})
		}
	}
	if after := s.moving(); after > max(before, s.maxMoves) {
		s.t.Fatalf("%d partitions are moving, up from %d, want at most %d", after, before, s.maxMoves)
	}
	return len(d.Commands) > 0
}

// checkMajorityKnowsState fails the test if the counted members that have not applied the current
// state could form a majority.
func (s *sim) checkMajorityKnowsState() {
	counted := slices.DeleteFunc(slices.Clone(s.Members), func(m Member) bool { return m.Excluded })
	behind := slices.DeleteFunc(slices.Clone(counted), func(m Member) bool { return s.applied[m.ID] == s.Index })
	if 2*len(behind) >= len(counted) {
		s.t.Fatalf("Plan() changed the counted members although %d of %d are behind", len(behind), len(counted))
	}
}

// tick advances the clock by a second and gives every group a chance to take a step.
func (s *sim) tick() {
	s.t.Helper()
	s.nowMs += 1000
	for _, m := range s.Members {
		if s.up[m.ID] && s.randN(4) > 0 {
			s.applied[m.ID] = s.Index
		}
	}
	for g := range s.groups {
		if s.liveMajority(s.groups[g].config) {
			s.drive(uint64(g))
		}
	}
}

// drive lets a group's leader take its next step.
func (s *sim) drive(group uint64) {
	g := s.groups[group]
	// The leader's copy of the meta state is refreshed only some of the time.
	if s.randN(3) > 0 {
		g.seen = *s.Group(group)
	}
	if s.randN(4) == 0 {
		return
	}
	// As doc.go requires, do not reconfigure until the current configuration has been reported.
	if g.seen.ActualIndex != g.index {
		if s.liveMajority(s.groups[0].config) {
			s.must(s.t, &Report{[]GroupReport{{group, g.index, g.config}}})
		}
		return
	}
	if next := s.nextConfig(g); next != nil {
		s.reconfigure(group, next)
	}
}

// nextConfig returns the group's next configuration, or nil if the group has reached its target or
// cannot make progress right now.
func (s *sim) nextConfig(g *simGroup) []Replica {
	target := g.seen.Target
	// First, add the missing replicas as learners.
	for _, r := range target {
		if !hasReplica(g.config, r) {
			return append(slices.Clone(g.config), Replica{r.Node, r.ID, Learner})
		}
	}
	// Then change all roles in one step, once the new voters are up and have had time to catch up.
	if sameReplicas(g.config, target) || !s.liveMajority(target) {
		return nil
	}
	for _, r := range target {
		if r.Role == Voter && !slices.Contains(g.config, r) && (!s.up[r.Node] || s.randN(3) > 0) {
			return nil
		}
	}
	return slices.Clone(target)
}

func sameReplicas(a, b []Replica) bool {
	p := Placement{Target: a, Actual: b}
	return p.Converged()
}

// reconfigure switches a group to the configuration next. It fails the test if the change is
// unsafe.
func (s *sim) reconfigure(group uint64, next []Replica) {
	g := s.groups[group]
	for _, r := range next {
		if hasReplica(g.config, r) {
			continue
		}
		if g.used[r.ID] {
			s.t.Fatalf("group %d: replica ID %d was reused", group, r.ID)
		}
		if onNode(g.config, r.Node) {
			s.t.Fatalf("group %d: node %v would have two replicas: %v, then %v", group, r.Node, g.config, next)
		}
		g.used[r.ID] = true
		if group > 0 {
			s.created++
		}
	}
	if !s.liveMajority(next) {
		s.t.Fatalf("group %d: changing from %v to %v leaves no live majority", group, g.config, next)
	}
	// A target is at most one step from the reported configuration, and so is the group. They can
	// therefore be two steps apart, if a move was canceled just as the group completed it.
	if votersNotIn(next, g.config) > 2 || votersNotIn(g.config, next) > 2 {
		s.t.Fatalf("group %d: changing from %v to %v adds or removes more than two voters", group, g.config, next)
	}
	previous := g.config
	g.config = next
	for _, r := range votersOf(next) {
		if s.promoted != nil && group > 0 && !slices.Contains(previous, r) {
			s.promoted(r.Node)
		}
	}
	if s.check != nil {
		s.check()
	}
	g.index += 1 + uint64(s.randN(5))
}

// runToConvergence is like runUntilIdle, but also checks that the placement is ideal.
func (s *sim) runToConvergence() {
	s.t.Helper()
	s.runUntilIdle()
	s.checkConverged()
}

// runUntilIdle runs the simulation until the controller has nothing left to do and every group
// has reached its target. It fails the test if that does not happen.
func (s *sim) runUntilIdle() {
	s.t.Helper()
	idleTicks := 0
	// The tick limit only has to be generous enough for any cluster of this size to converge.
	for range 200 + 200*max(len(s.Placements), 2*len(s.Members)) {
		s.tick()
		if proposed := s.control(); proposed ||
			slices.ContainsFunc(s.Placements, func(p Placement) bool { return !p.Converged() }) || !s.Meta.Converged() {
			idleTicks = 0
		} else if idleTicks++; idleTicks > 3 {
			return
		}
	}
	s.t.Fatalf("the cluster did not converge; plan: %v\nmoves: %v", Plan(s.State, s.view()), Moves(s.State))
}

// checkConverged checks that every partition is placed where ring.Place wants it, and that the meta
// group has the right voters.
func (s *sim) checkConverged() {
	s.t.Helper()
	var members []ring.Member
	zones := map[string]int{}
	for i := range s.Members {
		if m := &s.Members[i]; m.State == Active {
			members = append(members, ring.Member{ID: m.ID, Capacity: m.Capacity, Zone: m.Zone})
			zones[m.Zone]++
		} else if m.State != Draining {
			s.t.Fatalf("node %v is still %v after convergence, want it forgotten", m.ID, m.State)
		}
	}
	if slices.ContainsFunc(members, func(m ring.Member) bool { return !s.up[m.ID] }) {
		return // the controller is still waiting for a node to return
	}
	current := make([][]ring.NodeID, len(s.Placements))
	for i := range s.Placements {
		current[i] = nodesOf(s.Placements[i].Target)
	}
	for i, desired := range ring.Place(members, len(current), s.Replicas, current, s.busyPartitions()...) {
		if s.together { // checkTogether verifies the order
			slices.SortFunc(desired, func(a, b ring.NodeID) int {
				return rankIn(current[i], a) - rankIn(current[i], b)
			})
		}
		if !slices.Equal(desired, current[i]) {
			s.t.Fatalf("partition %d is on %v, want %v", i, current[i], desired)
		}
	}
	voting := votersOf(s.Meta.Target)
	// The meta group has five voters (manyVoters) if there are enough nodes, unless that would put
	// a majority in one zone where three voters (fewVoters) would not.
	want := min(len(members), fewVoters)
	if len(members) >= manyVoters && !fewVotersSafer(zones) {
		want = manyVoters
	}
	voterZones := map[string]bool{}
	for _, r := range voting {
		voterZones[s.Member(r.Node).Zone] = true
	}
	if len(voting) != want || len(voterZones) != min(len(zones), want) || len(s.Meta.Target) != len(s.Members) {
		s.t.Fatalf("meta group target = %v with %d active members in %d zones, want every member and %d "+
			"voters spread across the zones",
			s.Meta.Target, len(members), len(zones), want)
	}
}

// joinNext adds a new running node to the cluster and returns its ID.
func (s *sim) joinNext() ring.NodeID {
	s.t.Helper()
	node := describe(s.nextNode)
	if s.zone != nil {
		node.Zone = s.zone(s.nextNode)
	}
	s.must(s.t, &Join{Cluster: testCluster, Node: node})
	id := node.ID
	s.up[id] = true
	s.nextNode++
	return id
}

// grow returns a converged cluster of n nodes in three zones.
func grow(t tb, draw func(int) int, n, partitions, replicas int) *sim {
	t.Helper()
	return newSim(t, draw, partitions, replicas).grow(n)
}

// growInOneZone is like grow, but without zones, so that all nodes receive equal shares.
func growInOneZone(t tb, n, partitions, replicas int) *sim {
	t.Helper()
	return newSim(t, seeded(1), partitions, replicas).withoutZones().grow(n)
}

// withoutZones makes all nodes of a new cluster share one zone.
func (s *sim) withoutZones() *sim {
	s.zone = func(int) string { return "" }
	s.Members[0].Zone = ""
	return s
}

// grow adds nodes until n have joined, waits for convergence, and resets s.created.
func (s *sim) grow(n int) *sim {
	s.t.Helper()
	for s.nextNode < n {
		s.joinNext()
	}
	s.runToConvergence()
	s.created = 0
	return s
}

// seeded returns a deterministic random number generator (SplitMix64) for sim.randN.
func seeded(seed uint64) func(n int) int {
	return func(n int) int {
		seed += 0x9e3779b97f4a7c15
		z := seed
		z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
		z = (z ^ z>>27) * 0x94d049bb133111eb
		return int((z ^ z>>31) % uint64(n))
	}
}
