package fitness

import (
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A node's commit cost is how long a write would take if the node led. It is the longer of the node's
// own sync, and the round trip plus the sync of the follower that would complete its majority. If a
// majority of a group is slow, all of its members have the same cost, so none of them is blamed.

const (
	// A delay is excessive if it exceeds factor times the cost of the fastest peer, plus margin.
	factor = 3
	margin = 20 * time.Millisecond
	// busyMargin replaces margin while the node's own work competes with its log.
	busyMargin = 100 * time.Millisecond
	// enoughPeers is the number of peers at which a node stops adding groups to its panel.
	enoughPeers = 4
)

// A panel is the bounded set of peers with which a node compares itself.
type panel struct {
	juries []jury
	peers  []ring.NodeID // all members of juries, and mate
	mate   ring.NodeID   // a peer in the same zone, or zero
}

// A jury consists of the other live voters of one group.
type jury struct {
	peers  []ring.NodeID
	needed int // how many of them complete a majority
}

// choosePanel selects the first few groups in which the node could commit. A node that has no such
// group compares itself with the next two members, because its verdict matters to clients as well.
func choosePanel(in *Input) (p panel) {
	add := func(j jury) {
		known := len(p.peers)
		for _, id := range j.peers {
			if !slices.Contains(p.peers, id) {
				p.peers = append(p.peers, id)
			}
		}
		if len(p.peers) > known {
			p.juries = append(p.juries, j)
		}
	}
	isDown := func(id ring.NodeID) bool { return !in.Peer(id).Alive }
	for _, others := range in.Groups {
		if len(p.peers) >= enoughPeers {
			break
		}
		j := jury{slices.DeleteFunc(slices.Clone(others), isDown), (len(others) + 1) / 2}
		// In a group of two, nothing shows which end of the link is at fault.
		if len(others) >= 2 && len(j.peers) >= j.needed {
			add(j)
		}
	}
	live := slices.DeleteFunc(slices.Clone(in.Members), isDown)
	if len(p.juries) == 0 && len(live) >= 2 {
		add(jury{live[:2], 1})
	}
	for _, id := range slices.Concat(p.peers, live) {
		if in.Peer(id).Zone == in.Zone {
			p.mate = id
			if !slices.Contains(p.peers, id) {
				p.peers = append(p.peers, id)
			}
			break
		}
	}
	return p
}

// costs describes a node's position in its most favorable jury. A sick node is slow in all of them.
type costs struct {
	commit time.Duration // zero if no jury has been measured
	trip   time.Duration // the round trip to a majority
	// excess is like trip, but without the steady part of the delay between different zones.
	excess time.Duration
	usual  time.Duration // the lowest commit cost among the peers, or zero if none is known
	// underLoad is set if the node or one of those peers is busy, so that some delay was ignored.
	underLoad bool
}

// measure computes the node's costs from the recent samples.
func (j *Judge) measure(in *Input, p *panel) (c costs) {
	for _, jury := range p.juries {
		var acks, trips, excesses []time.Duration
		for _, id := range jury.peers {
			l := j.links[id]
			if l == nil || len(l.samples) == 0 {
				continue
			}
			shortest, trip := l.trips()
			if in.Busy || l.last.Busy {
				trip = shortest // the other samples include time in the queues of a loaded process
				c.underLoad = true
			}
			excess := trip
			if in.Peer(id).Zone != in.Zone {
				excess -= shortest + shortest/2 // long links have some jitter
			}
			acks = append(acks, trip+l.last.Sync)
			trips = append(trips, trip)
			excesses = append(excesses, excess)
			if cost := l.last.Cost; cost > 0 && (c.usual == 0 || cost < c.usual) {
				c.usual = cost
			}
		}
		if len(acks) < jury.needed {
			continue
		}
		majority := func(delays []time.Duration) time.Duration {
			slices.Sort(delays)
			return delays[jury.needed-1]
		}
		if commit := max(in.Sync, majority(acks), 1); c.commit == 0 || commit < c.commit {
			c.commit = commit
			c.trip = majority(trips)
			c.excess = majority(excesses)
		}
	}
	return c
}

// limit returns the longest delay that is not excessive. It returns false if there is nobody to
// compare with.
func (c *costs) limit(busy bool) (time.Duration, bool) {
	limit := factor*c.usual + margin
	if busy {
		limit = factor*c.usual + busyMargin
	}
	return limit, c.commit > 0 && c.usual > 0
}

// diagnose returns what currently makes the node much slower than its peers, if anything does. Only
// the node's own delays count, and not the syncs of its followers.
func (j *Judge) diagnose(in *Input, p *panel, c *costs) (Cause, Evidence) {
	// A disk that has been found slow is not excused by a load that arrives later.
	limit, comparable := c.limit(in.Busy && j.fault.cause != Disk)
	evidence := Evidence{Measured: c.trip, Usual: c.usual}
	switch {
	case !comparable:
		return None, Evidence{}
	case in.Sync > limit:
		return Disk, Evidence{Measured: in.Sync, Usual: c.usual}
	case c.trip <= limit:
		return None, Evidence{}
	case j.lateness > c.trip/4:
		return CPU, evidence
	case c.excess > limit || j.lagsBehindMate(p, c, limit):
		return Network, evidence
	}
	return Distance, evidence
}

// lagsBehindMate reports whether a steady delay also separates the node from its own zone, in which
// case distance does not explain it. The mate's cost shows which of the two is at fault.
func (j *Judge) lagsBehindMate(p *panel, c *costs, limit time.Duration) bool {
	l := j.links[p.mate]
	if l == nil || len(l.samples) == 0 {
		return false
	}
	shortest, _ := l.trips()
	return shortest > limit && c.commit > l.last.Cost+shortest/2
}
