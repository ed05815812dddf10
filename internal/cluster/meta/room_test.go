package meta

import (
	"fmt"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// sizedSim is a sim whose partitions have sizes and whose nodes have limits. It fails the test if a node
// receives a replica that takes it above its memory limit.
type sizedSim struct {
	*sim
	sizes  []int64               // by partition
	limits map[ring.NodeID]int64 // memory; a node without an entry has no limit
	disks  map[ring.NodeID]int64
	evicts bool
}

// withSizes gives every partition of s the given size, and every node the given memory limit.
func withSizes(s *sim, size, limit int64) *sizedSim {
	c := &sizedSim{sim: s, sizes: slices.Repeat([]int64{size}, len(s.Placements))}
	c.limits = map[ring.NodeID]int64{}
	c.disks = map[ring.NodeID]int64{}
	for _, m := range s.Members {
		c.limits[m.ID] = limit
	}
	s.rooms = c.measure
	s.promoted = func(id ring.NodeID) {
		if limit := c.limits[id]; limit > 0 && !c.evicts && c.stored(id) > limit {
			s.t.Fatalf("node %v has received a replica, and stores %d with a limit of %d", id, c.stored(id), limit)
		}
	}
	return c
}

func (c *sizedSim) stored(id ring.NodeID) (bytes int64) {
	for i, size := range c.sizes {
		if onNode(votersOf(c.groups[i+1].config), id) {
			bytes += size
		}
	}
	return bytes
}

// measure reports only the voters, as if learners had not received any data yet.
func (c *sizedSim) measure() Rooms {
	rooms := Rooms{}
	for _, m := range c.Members {
		if !c.up[m.ID] {
			continue
		}
		r := &NodeRoom{MemoryBytes: c.limits[m.ID], DiskBytes: c.disks[m.ID], DiskCopies: 3, Evicts: c.evicts}
		r.Replicas = map[int]ReplicaSize{}
		for i, bytes := range c.sizes {
			size := ReplicaSize{bytes, bytes}
			if c.evicts {
				size.KeptBytes = 0
			}
			if onNode(votersOf(c.groups[i+1].config), m.ID) {
				r.Replicas[i] = size
			}
		}
		rooms[m.ID] = r
	}
	return rooms
}

// settle runs until nothing changes anymore, and returns what remains to be done.
func (c *sizedSim) settle() Outlook {
	c.t.Helper()
	c.runUntilIdle()
	o := Forecast(c.State, c.view())
	if o.Waiting > 0 || !o.KeepsTargets {
		c.t.Fatalf("the controller is idle, but the forecast is %+v", o)
	}
	return o
}

// kill stops a node, and waits until it counts as dead.
func (c *sizedSim) kill(id ring.NodeID) {
	c.up[id] = false
	for c.Member(id).Up() {
		c.tick()
		c.control()
	}
	c.nowMs += c.graceMs
}

// provide gives the nodes the room that they lack.
func (c *sizedSim) provide(s Shortage) {
	for _, m := range s.Missing {
		c.limits[m.Node] += m.MemoryBytes
		c.disks[m.Node] += m.DiskBytes
	}
}

func (c *sizedSim) wantEmpty(id ring.NodeID) {
	c.t.Helper()
	if o := c.settle(); c.stored(id) > 0 || len(o.Repairs.Partitions)+len(o.Drains.Partitions) > 0 {
		c.t.Fatalf("node %v still stores %d, and the forecast is %+v", id, c.stored(id), o)
	}
}

func TestRoom_ARepairWaitsForMemoryAndSaysHowMuch(t *testing.T) {
	c := withSizes(growInOneZone(t, 4, 8, 3), 140, 1000) // 84% full
	if _, s := LossShortage(c.State, c.view()); len(s.Partitions) != 6 {
		t.Errorf("LossShortage() = %+v, want six partitions", s)
	}
	c.kill(nodeID(3))
	s := c.settle().Repairs
	// All eight partitions must fit in 90% of each limit.
	if len(s.Partitions) != 6 || len(s.Missing) != 3 || s.Missing[0].MemoryBytes != 245 || c.created > 0 {
		t.Fatalf("after %d moves, the shortage is %+v, want six partitions and 245 bytes per node", c.created, s)
	}
	c.provide(s)
	c.wantEmpty(nodeID(3))
}

func TestRoom_ASmallDiskLimitsANodeEvenInACache(t *testing.T) {
	c := withSizes(growInOneZone(t, 4, 8, 3), 100, 1000)
	c.evicts = true
	c.disks[nodeID(0)] = 2000
	c.kill(nodeID(3))
	s := c.settle().Repairs
	if want := []MissingRoom{{Node: nodeID(0), DiskBytes: 667}}; !slices.Equal(s.Missing, want) {
		t.Fatalf("the missing room is %+v, want %+v", s.Missing, want)
	}
	c.provide(s)
	c.wantEmpty(nodeID(3))
}

func TestRoom_AFullCacheIsRepairedAndRaisesNoWarning(t *testing.T) {
	c := withSizes(growInOneZone(t, 4, 8, 3), 100, 600)
	c.evicts = true
	if _, s := LossShortage(c.State, c.view()); len(s.Partitions) > 0 {
		t.Errorf("LossShortage() = %+v, want none", s)
	}
	c.kill(nodeID(3))
	c.wantEmpty(nodeID(3))
}

func TestRoom_AnIdenticalNodeReplacesOneThatWasNearlyFull(t *testing.T) {
	c := withSizes(growInOneZone(t, 3, 4, 3), 240, 1000)
	c.kill(nodeID(2))
	c.limits[c.joinNext()] = 1000
	c.wantEmpty(nodeID(2))
}

func TestRoom_ANodeThatCompressesIsNotJudgedByOneThatDoesNot(t *testing.T) {
	c := withSizes(growInOneZone(t, 3, 4, 3), 100, 1000)
	plain := nodeID(0)
	c.limits[plain] = 0
	c.rooms = func() Rooms {
		rooms := c.measure()
		for id, r := range rooms {
			r.Compresses = id != plain
		}
		for partition := range rooms[plain].Replicas {
			rooms[plain].Replicas[partition] = ReplicaSize{1000, 1000}
		}
		return rooms
	}
	c.kill(nodeID(2))
	c.limits[c.joinNext()] = 1000
	c.wantEmpty(nodeID(2))
}

func TestRoom_ASmallNodeReceivesLessThanItsShare(t *testing.T) {
	c := withSizes(growInOneZone(t, 3, 8, 3), 100, 2000)
	small := c.joinNext()
	c.limits[small] = 350
	if o := c.settle(); c.stored(small) != 200 || !slices.Equal(o.BelowShare, []ring.NodeID{small}) {
		t.Fatalf("the small node stores %d and the forecast is %+v, want 200 and a note", c.stored(small), o)
	}
	c.limits[small] = 2000
	if c.settle(); c.stored(small) != 600 {
		t.Errorf("with more memory, the node stores %d, want its share of 600", c.stored(small))
	}
}

func TestRoom_AMoveIsCanceledIfItsNodeFillsUp(t *testing.T) {
	c := withSizes(growInOneZone(t, 4, 4, 3), 200, 1000)
	c.must(t, &Drain{nodeID(3)})
	for len(Moves(c.State)) == 0 {
		c.control()
	}
	c.sizes = slices.Repeat([]int64{260}, 4)
	for len(Moves(c.State)) > 0 {
		if !c.control() {
			t.Fatalf("the moves %v continue", Moves(c.State))
		}
	}
	if s := c.settle().Drains; len(s.Partitions) != 3 {
		t.Errorf("the shortage is %+v, want three partitions", s)
	}
}

func TestRoom_AMoveFreesRoomForARepair(t *testing.T) {
	// Only node 0 has free room, but it already has a replica of some of the lost node's partitions.
	c := withSizes(growInOneZone(t, 6, 12, 2), 100, 450)
	c.limits[nodeID(0)] = 5000
	shared := slices.IndexFunc(c.Placements, func(pl Placement) bool { return onNode(pl.Target, nodeID(0)) })
	others := slices.DeleteFunc(c.Placements[shared].Voters(), func(id ring.NodeID) bool { return id == nodeID(0) })
	c.must(t, &Drain{others[0]})
	c.wantEmpty(others[0])
}

func TestRoom_OnlyARepairMayCrowdAZone(t *testing.T) {
	c := withSizes(grow(t, seeded(1), 6, 4, 3), 100, 1000)
	c.limits[nodeID(0)] = 250 // nodes 0 and 3 share a zone
	if s := DrainShortage(c.State, c.view(), nodeID(3)); len(s.Missing) != 1 || s.Missing[0].Node != nodeID(0) {
		t.Errorf("DrainShortage() = %+v, want node 0 to lack room", s)
	}
	c.kill(nodeID(3))
	c.wantEmpty(nodeID(3))
	c.limits[nodeID(0)] = 1000
	if c.settle(); c.stored(nodeID(0)) != 400 {
		t.Errorf("with more memory, the zone's last node stores %d, want all 400", c.stored(nodeID(0)))
	}
}

func TestDrainShortage_CountsAnEarlierDrain(t *testing.T) {
	c := withSizes(growInOneZone(t, 5, 20, 3), 50, 1000)
	if s := DrainShortage(c.State, c.view(), nodeID(4)); len(s.Partitions) > 0 {
		t.Fatalf("DrainShortage() = %+v for the first drain, want none", s)
	}
	c.must(t, &Drain{nodeID(4)})
	if s := DrainShortage(c.State, c.view(), nodeID(3)); len(s.Partitions) == 0 {
		t.Error("DrainShortage() is empty for the second drain")
	}
}

func TestRoom_NoReplicaMovesToANodeThatHasNotBeenMeasured(t *testing.T) {
	c := withSizes(growInOneZone(t, 3, 4, 3), 100, 1000)
	silent := c.joinNext()
	for _, rooms := range []Rooms{nil, c.measure()} {
		delete(rooms, silent)
		c.rooms = func() Rooms { return rooms }
		if c.runUntilIdle(); c.created > 0 || !Plan(c.State, c.view()).WantsRooms {
			t.Fatalf("%d replicas have moved, want none and a request for measurements", c.created)
		}
	}
}

func changeRandomly(t *testing.T, random func(n int) int) {
	s := newSim(t, random, 1+random(8), 3)
	if random(2) == 0 {
		s.withoutZones()
	}
	c := withSizes(s.grow(4+random(3)), 0, 0)
	for i := range c.sizes {
		c.sizes[i] = int64(50 + random(100))
	}
	for _, m := range c.Members {
		c.limits[m.ID] = 100 + c.stored(m.ID)*int64(105+random(60))/100
	}
	victim := c.Members[random(len(c.Members))].ID
	other := c.Members[random(len(c.Members))].ID
	changes := []func(){
		func() { c.kill(victim) },
		func() { // as if the clocks had been a day ahead, which the log's time never forgets
			const dayMs = 24 * 3_600_000
			c.nowMs += dayMs
			c.kill(victim)
			c.nowMs -= dayMs
		},
		func() { c.do(t, &Drain{other}) },
		func() { c.do(t, &Remove{Node: other}) },
		func() { c.limits[c.joinNext()] = int64(100 + random(600)) },
		func() { c.must(t, &SetReplicas{3 + random(3)}) },
	}
	for range 1 + random(3) {
		if c.Member(victim) != nil {
			changes[random(len(changes))]()
		}
		for range random(6) {
			c.tick()
			c.control()
		}
	}
	for attempt := 0; ; attempt++ {
		o := c.settle()
		if len(o.Repairs.Partitions)+len(o.Drains.Partitions) == 0 {
			break
		}
		if problem := c.possibleRepair(o.Repairs.Partitions); problem != "" || attempt == 2 {
			t.Fatalf("after %d attempts to provide room, the forecast is %+v: %s", attempt, o, problem)
		}
		c.provide(o.Repairs)
		c.provide(o.Drains)
	}
	if !c.up[victim] && c.ActiveMembers() > c.Replicas {
		c.wantEmpty(victim)
	}
}

// possibleRepair describes a node that has room for one of the given partitions, or returns "".
func (c *sizedSim) possibleRepair(partitions []int) string {
	for _, i := range partitions {
		for _, m := range c.Members {
			eligible := m.State == Active && c.up[m.ID] && !onNode(c.Placements[i].Actual, m.ID)
			if eligible && 100*(c.stored(m.ID)+c.sizes[i]) <= repairLevel*c.limits[m.ID] {
				return fmt.Sprintf("partition %d fits on node %v", i, m.ID)
			}
		}
	}
	return ""
}
