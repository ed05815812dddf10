package groups

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/simulator"
)

const (
	// Count is the number of groups. The groups are nodes 1 to Count, and all higher-numbered nodes
	// are drivers.
	Count = 3

	// Period is the number of simulator ticks between calls to a driver's Tick method. On a
	// reliable network, that is enough time for an operation and its reply to arrive.
	Period = 3
)

// Group is the state machine of a Raft group.
type Group[Op, Reply any] interface {
	// Apply executes the next operation of the log.
	Apply(Op) Reply
}

// Replica gives a judge access to a group's state. It is usually a copy that is discarded afterward.
// Making a copy means replaying the log, which endurance runs cannot afford.
type Replica[Op, Reply any] struct {
	// Group is nil in the middle of an endurance run, where only the reply is checked.
	Group[Op, Reply]
	// IsCopy is false after a long history. Group is then the real group, so the judge may apply
	// only operations that must not change anything.
	IsCopy bool
}

// Driver is a process, such as a client or a coordinator, that carries out a task by sending
// operations to groups.
type Driver[Op, Reply any] interface {
	// Tick is called regularly. It sends the operations for which the driver still needs a reply.
	Tick(send func(group int, op Op))
	// Receive delivers a group's reply to an operation that this driver may have sent at any
	// earlier time.
	Receive(group int, op Op, reply Reply)
}

// Message is an operation or a reply.
type Message[T any] interface {
	fmt.Stringer
	// Clone returns a deeply equal copy that shares no memory with the original.
	Clone() T
}

// Judge creates the nodes of a run, and checks the rules of their protocol.
type Judge[Op, Reply any] interface {
	Name(node int) string
	NewGroup(group int) Group[Op, Reply]
	NewDriver(node int) Driver[Op, Reply] // called at the start of the run and after each crash
	// Applied is called after a group has applied an operation. The judge can examine the group's
	// state by applying further operations to replica.
	Applied(group int, op Op, reply Reply, replica Replica[Op, Reply])
	Request(node int, request any)
	State(node int) simulator.State
	// Idle reports whether all work is done, so that a run without further faults and requests can end early.
	Idle() bool
	Finish()
}

// Cluster is a [simulator.System] that consists of groups and drivers. Each group is a single
// simulator node that stands for a whole Raft group. The cluster carries operations and replies
// between the nodes, injects faults, and reports every applied operation to its Judge.
type Cluster[Op Message[Op], Reply Message[Reply]] struct {
	Judge[Op, Reply]
	world   *simulator.World
	logs    [Count + 1]log[Op, Reply]
	drivers map[int]*process[Op, Reply] // by node
	faults  []Fault                     // faults whose target message has not been sent yet
	outage  Outage[Op]                  // the zero value loses nothing
	past    []transmission              // the first messages of the run, for Echo
	copies  map[string]int              // how many times each message has been sent; used only for diagrams
}

// process is one incarnation of a driver, from its startup until it crashes. Comparing pointers to
// processes identifies replies that were meant for an earlier incarnation.
type process[Op, Reply any] struct{ Driver[Op, Reply] }

// call is an operation on its way to a group.
type call[Op, Reply any] struct {
	op     Op
	sender *process[Op, Reply]
	redundant
}

func (c call[Op, Reply]) String() string { return fmt.Sprint(c.op) }

// response is a reply on its way back.
type response[Op, Reply any] struct {
	call  call[Op, Reply]
	reply Reply
	redundant
}

func (r response[Op, Reply]) String() string { return fmt.Sprintf("%v, for %v", r.reply, r.call) }

// redundant is true for a message that has been sent so many times that diagrams can omit it.
type redundant bool

func (r redundant) Routine() bool { return bool(r) }

// NewCluster returns a cluster for one run.
func NewCluster[Op Message[Op], Reply Message[Reply]](w *simulator.World, judge Judge[Op, Reply]) *Cluster[Op, Reply] {
	return &Cluster[Op, Reply]{
		Judge: judge, world: w, drivers: map[int]*process[Op, Reply]{}, copies: map[string]int{},
	}
}

// Start rebuilds a group from its log, or creates a new driver with no state.
func (c *Cluster[Op, Reply]) Start(node int) {
	if node > Count {
		c.drivers[node] = &process[Op, Reply]{c.NewDriver(node)}
		return
	}
	if c.logs[node].isPartial {
		// There is no complete log to replay, so the group keeps its state.
		return
	}
	c.logs[node].spare = c.NewGroup(node)
	c.logs[node].leader = c.replay(node)
}

// Tick lets a driver send its operations. It also stops the run early once the faults are over, no
// messages are in flight, and all work is done.
func (c *Cluster[Op, Reply]) Tick(node int) {
	// Checking only on node 1 makes this run once per tick. Calm is positive once the fault-free
	// period at the end of the run has begun.
	if node == 1 && c.world.Calm() > 0 && c.world.InFlight() == 0 && c.Idle() {
		c.world.Note("all work is done, so the run ends")
		c.Finish()
		c.world.Stop()
	}
	if node > Count && c.world.Now()%Period == 0 {
		c.tickDriver(node)
	}
}

// tickDriver calls a driver's Tick method and sends its operations.
func (c *Cluster[Op, Reply]) tickDriver(node int) {
	type outgoing struct {
		group int
		call[Op, Reply]
	}
	var outbox []outgoing
	sender := c.drivers[node]
	// returned detects a driver that keeps the send function and calls it after Tick has returned.
	returned := false
	sender.Tick(func(group int, op Op) {
		if returned || group < 1 || group > Count {
			c.world.Fail(RuleAddress, "%s sent \"%v\" to group %d.", c.Name(node), op, group)
			return
		}
		var repeated redundant
		if c.world.Tracing() {
			repeated = c.countCopy(node, group, op)
		}
		isSame := func(other outgoing) bool { return other.String() == op.String() }
		if c.world.Tracing() && !bool(repeated) && !slices.ContainsFunc(outbox, isSame) {
			c.world.Note("sends %v", op)
		}
		if c.outage.Loses != nil && c.world.Calm() == 0 && c.outage.Loses(node, group, op) {
			if c.world.Tracing() {
				c.world.Lose(node, group, call[Op, Reply]{op.Clone(), sender, repeated})
			}
			return
		}
		outbox = append(outbox, outgoing{group, call[Op, Reply]{op.Clone(), sender, repeated}})
	})
	returned = true
	// A driver that iterates over a map sends its operations in random order. Sorting them keeps
	// the run deterministic.
	slices.SortStableFunc(outbox, func(a, b outgoing) int {
		if a.group != b.group {
			return a.group - b.group
		}
		return strings.Compare(a.String(), b.String())
	})
	for _, message := range outbox {
		c.send(node, message.group, message.call)
	}
}

// Order places the drivers to the left of the groups in diagrams, so that their arrows do not cover
// the groups' states.
func (c *Cluster[Op, Reply]) Order() (nodes []int) {
	for i := range c.world.Nodes() {
		// Rotate the node numbers so that the first driver, Count+1, comes first.
		nodes = append(nodes, 1+(Count+i)%c.world.Nodes())
	}
	return nodes
}

// Receive delivers an operation to a group, or a reply to a driver.
func (c *Cluster[Op, Reply]) Receive(from, to int, message any) {
	switch m := message.(type) {
	case call[Op, Reply]:
		reply := c.commit(to, m.op)
		repeated := m.redundant
		if c.world.Tracing() {
			repeated = c.countCopy(to, from, m.op, reply) && m.redundant
		}
		if c.world.Tracing() && !bool(repeated) {
			c.world.Note("replies %v", reply)
		}
		c.inspect(to, m.op, reply)
		c.send(to, from, response[Op, Reply]{m, reply, repeated})
	case response[Op, Reply]:
		if m.call.sender != c.drivers[to] {
			c.world.Note("discarded, because the driver has crashed since it sent the operation")
			return
		}
		m.call.sender.Receive(from, m.call.op.Clone(), m.reply.Clone())
	}
}

// Request handles a [Fault], an [Outage] or an [Echo], and forwards any other request to the judge.
func (c *Cluster[Op, Reply]) Request(node int, request any) {
	switch r := request.(type) {
	case Fault:
		c.faults = append(c.faults, r)
	case Outage[Op]:
		c.outage = r
	case Echo:
		c.echo(r)
	default:
		c.Judge.Request(node, request)
	}
}

// State describes a node for the diagram. It returns the zero State unless the run is being traced.
func (c *Cluster[Op, Reply]) State(node int) simulator.State {
	if !c.world.Tracing() {
		return simulator.State{}
	}
	return c.Judge.State(node)
}

// countCopy counts a message and reports whether it has been sent so many times that diagrams can
// omit it. The copies in the calm period, the fault-free end of a run, are counted separately.
func (c *Cluster[Op, Reply]) countCopy(from, to int, content ...fmt.Stringer) redundant {
	isCalm := c.world.Calm() > 0
	key := fmt.Sprint(isCalm, from, to, content)
	c.copies[key]++
	if isCalm {
		return c.copies[key] > 2
	}
	// Show more copies while faults are active, because a retry may be the one that gets through.
	return c.copies[key] > 4
}
