package peers

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A node compares its wall clock with those of its peers, so that a wrong clock does not make keys
// expire early or late. It normally asks just one peer for the time, every few seconds. It asks its
// whole panel if that peer disagrees, if its own clock has jumped, and every second while its clock
// is wrong. monoclock.Comparison turns the replies into a verdict. The node ignores a jump until the
// verdict, or until the next spot check if there is none.
//
//	FrameAskTime  round u32 | delay u32
//	FrameTime     round u32 | delay u32 | the sender's wall time in Unix milliseconds u64
//
// The delay is the number of milliseconds between the start of the round and this copy of the
// request. Without it, the time that a peer spent unreachable would count as part of the round trip,
// and the node would adopt a time that is ahead of every clock by half of that.
const (
	spotCheckMs  = 3000
	panelCheckMs = 1000
	noContactMs  = 100 // the pause if there is nobody to ask
	resendMs     = 2   // the shortest pause before a request to the panel is sent again
	// maxPanel limits the number of nodes that judge a clock, including its own node.
	maxPanel = 13
)

// clockChecker asks the peers for their time. Only the Raft loop accesses its fields.
type clockChecker struct {
	*Gossip
	comparison *monoclock.Comparison // nil unless the latest requests went to the whole panel
	awaited    []ring.NodeID         // the peers that were asked and have not replied
	round      uint32                // identifies the latest requests
	askedAt    int64                 // monotonic time of the requests
	sentAt     int64                 // monotonic time at which they were last sent
	wallBase   int64                 // wall time minus monotonic time at askedAt
	dueAt      int64                 // monotonic time of the next requests
	turn       int                   // index of the member that askOne has tried last
	wrong      bool
}

// maintain sends any requests that are due.
func (c *clockChecker) maintain() {
	wall, mono := c.Clock.Raw()
	moved := wall - mono - c.wallBase
	jumped := c.wallBase != 0 && max(moved, -moved) > monoclock.MaxOffset/2
	switch {
	case jumped, c.wrong && mono >= c.askedAt+panelCheckMs:
		c.askPanel()
	case mono >= c.dueAt:
		c.askOne()
		c.Clock.Accept(c.wallBase) // any comparison after a jump has had its time
	case c.comparison != nil && !c.comparison.Decided() && !c.wrong && mono >= c.sentAt+resendMs:
		// After a machine was suspended, its connections time out and lose the requests. The node
		// must not go on with its old time once it is connected again.
		c.sentAt = mono
		for _, peer := range c.awaited {
			c.send(peer)
		}
	}
}

// panel returns the peers that judge this node's clock: those that follow it in the member list.
func (c *clockChecker) panel() (peers []ring.NodeID) {
	view := c.Network.meta.View()
	if view == nil {
		return nil
	}
	self := slices.IndexFunc(view.Members, func(m meta.Member) bool { return m.ID == c.Leaders.self })
	for i := 1; self >= 0 && i < len(view.Members) && len(peers) < maxPanel-1; i++ {
		if m := &view.Members[(self+i)%len(view.Members)]; !m.Absent() {
			peers = append(peers, m.ID)
		}
	}
	return peers
}

// askOne asks the next member in turn, among those to which this node is connected anyway.
func (c *clockChecker) askOne() {
	view := c.Network.meta.View()
	for i := 0; view != nil && i < len(view.Members); i++ {
		c.turn = (c.turn + 1) % len(view.Members)
		peer := view.Members[c.turn].ID
		if c.states.inContact(peer) {
			c.begin(nil)
			c.ask(peer)
			return
		}
	}
	_, mono := c.Clock.Raw()
	c.dueAt = mono + noContactMs
}

// askPanel asks the whole panel.
func (c *clockChecker) askPanel() {
	panel := c.panel()
	c.begin(c.Clock.Compare(len(panel) + 1))
	for _, peer := range panel {
		c.ask(peer)
	}
	c.report() // a node without peers is its own majority
}

// begin abandons the outstanding requests. comparison receives the replies to the following ones.
func (c *clockChecker) begin(comparison *monoclock.Comparison) {
	if c.comparison != nil {
		c.comparison.End()
	}
	c.comparison = comparison
	c.awaited = c.awaited[:0]
	c.round++
	wall, mono := c.Clock.Raw()
	c.askedAt = mono
	c.sentAt = mono
	c.dueAt = mono + spotCheckMs
	c.wallBase = wall - mono
}

func (c *clockChecker) ask(peer ring.NodeID) {
	c.awaited = append(c.awaited, peer)
	c.send(peer)
}

func (c *clockChecker) send(peer ring.NodeID) {
	frame := le.AppendUint32([]byte{FrameAskTime}, c.round)
	c.Network.SendUrgent(peer, le.AppendUint32(frame, uint32(c.sentAt-c.askedAt)))
}

// receiveRequest replies with the wall time, even if this node knows that it is wrong. An adopted
// time would give the majority a second vote, and could outlive the majority itself.
func (c *clockChecker) receiveRequest(from ring.NodeID, b []byte) {
	if len(b) == 8 {
		wall, _ := c.Clock.Raw()
		c.Network.SendUrgent(from, le.AppendUint64(append([]byte{FrameTime}, b...), uint64(wall)))
	}
}

func (c *clockChecker) receiveTime(from ring.NodeID, b []byte) {
	if len(b) != 16 {
		return
	}
	round := le.Uint32(b)
	delay := int64(le.Uint32(b[4:]))
	wall := int64(le.Uint64(b[8:]))
	c.Loop.Do(func() {
		c.maintain() // a reply that has waited while the machine was suspended must not count
		i := slices.Index(c.awaited, from)
		if i < 0 || round != c.round {
			return
		}
		c.awaited = slices.Delete(c.awaited, i, i+1)
		reading := c.Clock.Read(wall, c.askedAt+delay)
		if c.comparison != nil {
			c.comparison.Add(reading)
			c.report()
		} else if reading.Differs() {
			c.askPanel()
		}
	})
}

// report passes on the verdict, so that the node is held back while its clock is wrong.
func (c *clockChecker) report() {
	ahead, wrong := c.Clock.Offset()
	c.ClockOffset(ahead)
	if wrong == c.wrong {
		return
	}
	c.wrong = wrong
	if wrong {
		c.Network.logger.Warn("this node's clock is wrong, so it uses the majority's time; "+
			"check its time synchronization", "ahead", ahead)
	} else {
		c.Network.logger.Info("this node's clock agrees with the majority again")
	}
}
