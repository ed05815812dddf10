package main

import (
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/13-raft-store/store"
	"github.com/prakashpandey/vegadb/learn/14-gossip/gossip"
	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file runs the shopping cart workload from workload.go on the stores that the student has
// built: Raft from steps 11 to 13, and gossip from step 14. Both run in the course's simulator.

// warmUp is the number of ticks before the first request, which leaves time for an election.
const warmUp = 100

// finalRead is an extra read after the workload, which shows the final cart.
const finalRead request = requests + 2

// cartStore is one of the course's stores, adapted to hold a shopping cart.
type cartStore interface {
	simulator.System
	// leader returns the node to isolate, or 0 if the store has not elected a leader.
	leader() int
}

// clients records the replies that the clients receive during a simulator run.
type clients struct {
	world    *simulator.World
	history  history
	finished bool // whether the final read has completed
}

// recordReply records a successful reply to r. A reply that arrives after the client's timeout is
// ignored, so the request counts as failed.
func (c *clients) recordReply(r request, cart string) {
	now := time.Duration(c.world.Now()-warmUp) * tick
	if r == finalRead {
		c.history.final = cart
		c.finished = true
	} else if now-r.at() <= timeout {
		c.history.answers[r] = answer{ok: true, at: now, cart: cart}
	}
}

// runCourse runs the workload on one of the course's stores.
func runCourse(name string, newStore func(*clients) cartStore) (*history, error) {
	var c *clients
	var s cartStore
	build := func(w *simulator.World) simulator.System {
		c = &clients{world: w, history: history{store: name}}
		s = newStore(c)
		return s
	}
	// Runs are deterministic, so a short trial run reveals which node will be the leader in the
	// real run.
	plan := simulator.Plan{Seed: 1, Nodes: nodes, Ticks: warmUp}
	if result := simulator.Run(plan, build); result.Rule != "" || s.leader() == 0 {
		return nil, fmt.Errorf("%s failed to start. Do the tests for steps 11 to 14 pass? %s", name, result.Detail)
	}
	nodeOf := []int{ana: s.leader(), ben: s.leader()%nodes + 1}

	add := func(at time.Duration, kind simulator.Kind, node int, r request) {
		plan.Ticks = warmUp + int(at/tick)
		plan.Events = append(plan.Events, simulator.Event{At: plan.Ticks, Kind: kind, Nodes: []int{node}, Request: r})
	}
	for r := range request(requests) {
		switch r {
		case cutAt:
			add(r.at()-tick, simulator.Cut, nodeOf[ana], r)
		case healAt:
			add(r.at()-tick, simulator.Heal, nodeOf[ana], r)
		}
		add(r.at(), simulator.Request, nodeOf[r.client()], r)
	}
	add(requests*interval+recovery, simulator.Request, nodeOf[ben], finalRead)
	plan.Calm = int(timeout / tick)
	if result := simulator.Run(plan, build); result.Rule != "" || !c.finished {
		return nil, fmt.Errorf("%s failed to recover. Do the tests for steps 11 to 14 pass? %s", name, result.Detail)
	}
	return &c.history, nil
}

// raftCart stores the cart in the Raft implementation from steps 11 to 13. Each log entry adds one
// item.
type raftCart struct {
	*clients
	nodes [nodes + 1]*raft.Node
	carts [nodes + 1]string
}

// Only the leader can serve reads, so a follower uses these messages to forward a read and receive
// its result.
type (
	forwardedRead struct{ request request }
	forwardedCart struct {
		request request
		cart    string
	}
)

func newRaftCart(c *clients) cartStore { return &raftCart{clients: c} }

func (s *raftCart) Start(id int) {
	s.nodes[id] = raft.NewNode(raft.Config{
		ID: id, Nodes: nodes, Rand: s.world.Rand(id), Parts: store.Parts(),
		Save: func(raft.Record) {}, // No node crashes in this run.
		Send: func(m raft.Message) { s.world.Send(id, m.To, m) },
		Apply: func(item []byte) protocol.Reply {
			s.carts[id] += " " + string(item)
			return protocol.Reply{Status: protocol.OK}
		},
	})
}

func (s *raftCart) Tick(id int)               { s.nodes[id].Tick() }
func (s *raftCart) State(int) simulator.State { return simulator.State{} }
func (s *raftCart) leader() int               { return s.nodes[1].Leader }

func (s *raftCart) Request(id int, content any) {
	n := s.nodes[id]
	r := content.(request)
	switch {
	case r.isWrite():
		n.Write([]byte(r.item()), func(reply protocol.Reply) {
			if reply.Executed() {
				s.recordReply(r, "")
			}
		})
	case n.Role == raft.Leader:
		s.read(id, func(cart string) { s.recordReply(r, cart) })
	case n.Leader != 0:
		s.world.Send(id, n.Leader, forwardedRead{r})
	}
}

func (s *raftCart) read(id int, done func(cart string)) {
	s.nodes[id].Read(func(err error) {
		if err == nil {
			done(s.carts[id])
		}
	})
}

func (s *raftCart) Receive(from, id int, message any) {
	switch m := message.(type) {
	case raft.Message:
		s.nodes[id].Step(m)
	case forwardedRead:
		s.read(id, func(cart string) { s.world.Send(id, from, forwardedCart{m.request, cart}) })
	case forwardedCart:
		s.recordReply(m.request, m.cart)
	}
}

// gossipCart stores the cart in the gossip store from step 14. To add an item, a node reads the
// cart and writes back an updated one.
type gossipCart struct {
	*clients
	lastWriteWins bool
	nodes         [nodes + 1]*gossip.Node
}

func newTimestampedCart(c *clients) cartStore { return &gossipCart{clients: c, lastWriteWins: true} }
func newVersionedCart(c *clients) cartStore   { return &gossipCart{clients: c} }

func (s *gossipCart) Start(id int) {
	s.nodes[id] = gossip.NewNode(id, nodes, s.world.Rand(id), func(m gossip.Message) { s.world.Send(id, m.To, m) })
}

func (s *gossipCart) Tick(id int)                    { s.nodes[id].Tick() }
func (s *gossipCart) Receive(_, id int, message any) { s.nodes[id].Receive(message.(gossip.Message)) }
func (s *gossipCart) State(int) simulator.State      { return simulator.State{} }
func (s *gossipCart) leader() int                    { return 1 }

func (s *gossipCart) Request(id int, content any) {
	n := s.nodes[id]
	r := content.(request)
	siblings, seen := n.Get("cart")
	cart := gossip.Union(siblings...)
	if s.lastWriteWins {
		cart = n.Last("cart")
	}
	if r.isWrite() && s.lastWriteWins {
		n.Set("cart", gossip.Union(cart, r.item()), s.world.Now())
	} else if r.isWrite() {
		n.Put("cart", gossip.Union(cart, r.item()), seen)
	}
	s.recordReply(r, cart)
}

// runCourseStores runs the workload on each of the course's stores, and returns their histories.
func runCourseStores() ([]*history, error) {
	withRaft, raftErr := runCourse("your Raft", newRaftCart)
	timestamped, timestampedErr := runCourse("your gossip, last write wins", newTimestampedCart)
	versioned, versionedErr := runCourse("your gossip, versions", newVersionedCart)
	return []*history{withRaft, timestamped, versioned}, errors.Join(raftErr, timestampedErr, versionedErr)
}
