package grader

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/learn/18-shards/shards"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

type (
	// Group is the state machine that a solution provides.
	Group = groups.Group[shards.Op, shards.Reply]
	// Replica gives the judge access to a group's state.
	Replica = groups.Replica[shards.Op, shards.Reply]
	// Driver is the interface that movers and clients share.
	Driver = groups.Driver[shards.Op, shards.Reply]
)

// Mover is the mover that a solution provides.
type Mover interface {
	Driver
	Start(shard, to int)
}

// Client is the client that a solution provides.
type Client interface {
	Driver
	Begin(kind shards.Kind, key, value string)
	Result() (value string, done bool)
}

// Solution holds the constructors for the code under test.
type Solution struct {
	NewGroup  func(owned []int) Group
	NewMover  func(shards.Register) Mover
	NewClient func(id int, register shards.Register) Client
}

// Student returns the solution in package shards.
func Student() Solution {
	return Solution{
		NewGroup:  func(owned []int) Group { return shards.NewGroup(owned) },
		NewMover:  func(r shards.Register) Mover { return shards.NewMover(r) },
		NewClient: func(id int, r shards.Register) Client { return shards.NewClient(id, r) },
	}
}

// These are the simulator's node numbers for the movers and clients, which come after the groups. A
// plan with fewer nodes omits the last ones.
const (
	Mover1 = groups.Count + 1 + iota
	Ana
	Ben
	Mover2
)

// keys lists the keys that the plans use, and initialOwners the group that owns each shard at the
// start of a run.
var (
	keys          = []string{"a", "b", "c", "d"}
	initialOwners = [shards.Count]int{1, 1, 2}
)

// move tracks the progress of a move, according to the groups' logs.
type move struct {
	shards.Move
	applied shards.Kind // the latest of Freeze, Install and Drop that has been applied, or 0
	data    shards.Data // from the first reply to Freeze
}

// execution is an Append that has taken effect.
type execution struct {
	op    shards.Op
	value string
}

// appendID identifies an Append. Its text does not, because clients may append the same text again.
type appendID struct{ client, seq int }

func idOf(op shards.Op) appendID { return appendID{op.Client, op.Seq} }

// Judge checks one run. It maintains a model of what each group must serve and contain, and
// compares the solution's behavior with that model.
type Judge struct {
	// Events lists the configuration changes and the clients' results. It is filled in only when
	// the run is being traced.
	Events []string

	world    *simulator.World
	cluster  *groups.Cluster[shards.Op, shards.Reply]
	solution Solution

	config   shards.Config
	starting shards.Move // the move that the current call to Start must record
	moves    map[int]*move
	latest   *move // never nil

	server   [shards.Count]int // the group that must serve each shard, or 0
	values   map[string]string
	results  map[appendID]string // the reply to each Append that has taken effect
	executed []execution         // the Appends that probes retry, which excludes the bulk of an endurance run
	lastSeq  map[int]int         // each client's highest executed sequence number
	rejected map[appendID]bool   // the Appends that received WrongGroup

	movers  map[int]Mover
	clients map[int]*watchedClient
	lastID  int
}

// Build is a [simulator.Build] that runs the solution under a new judge.
func (s Solution) Build(w *simulator.World) simulator.System { return s.NewJudge(w).System() }

// NewJudge returns the judge for one run of the solution.
func (s Solution) NewJudge(w *simulator.World) *Judge {
	j := &Judge{
		world: w, solution: s, config: shards.Config{Owners: initialOwners}, server: initialOwners,
		// latest starts as a placeholder for a finished move, so that the first real move can
		// begin.
		moves: map[int]*move{}, latest: &move{applied: shards.Drop},
		values: map[string]string{}, lastSeq: map[int]int{}, rejected: map[appendID]bool{},
		results: map[appendID]string{},
		movers:  map[int]Mover{}, clients: map[int]*watchedClient{},
	}
	j.cluster = groups.NewCluster(w, j)
	return j
}

// System returns the nodes that the judge watches.
func (j *Judge) System() simulator.System { return j.cluster }

// Name returns the name of a node.
func (j *Judge) Name(node int) string {
	if node <= groups.Count {
		return fmt.Sprint("group ", node)
	}
	return [...]string{Mover1: "mover 1", Ana: "Ana", Ben: "Ben", Mover2: "mover 2"}[node]
}

// NewGroup returns a group in its initial state.
func (j *Judge) NewGroup(group int) Group {
	var owned []int
	for shard, owner := range initialOwners {
		if owner == group {
			owned = append(owned, shard)
		}
	}
	return j.solution.NewGroup(owned)
}

// NewDriver returns a new mover or client.
func (j *Judge) NewDriver(node int) Driver {
	if node == Mover1 || node == Mover2 {
		j.movers[node] = j.solution.NewMover(register{j})
		return &watchedMover{Mover: j.movers[node], judge: j, hasData: map[int]bool{}, installed: map[int]bool{}}
	}
	j.lastID++
	client := j.solution.NewClient(j.lastID, register{j})
	j.clients[node] = &watchedClient{Client: client, judge: j, node: node, id: j.lastID}
	return j.clients[node]
}

// Request handles a request event from the plan.
func (j *Judge) Request(node int, request any) {
	switch r := request.(type) {
	case shards.Op:
		j.applyScripted(node, r)
	case MoveRequest:
		j.start(j.movers[node], r)
	case ClientRequest:
		j.clients[node].enqueue(r)
	case deadline:
		j.clients[node].checkDeadline()
	}
}

// State returns what the diagram shows for a node. For a group, that is the shards and values that
// it must serve. For a client, it is the pending request.
func (j *Judge) State(node int) simulator.State {
	if c := j.clients[node]; c != nil && len(c.queue) > 0 {
		return simulator.State{Text: c.queue[0].String()}
	}
	if node > groups.Count {
		return simulator.State{}
	}
	var served, values []string
	for shard, server := range j.server {
		if server == node {
			served = append(served, fmt.Sprint(shard))
		}
	}
	for _, key := range keys {
		if j.server[shards.ShardOf(key)] == node && j.values[key] != "" {
			values = append(values, key+"="+j.values[key])
		}
	}
	state := simulator.State{Text: "serves [" + strings.Join(served, " ") + "]", Detail: strings.Join(values, " ")}
	if j.isFrozen(node, j.latest.Shard) {
		state.Text += fmt.Sprintf(", shard %d frozen", j.latest.Shard)
	}
	return state
}

// Idle reports whether all moves and requests have finished.
func (j *Judge) Idle() bool {
	for _, c := range j.clients {
		if len(c.queue) > 0 {
			return false
		}
	}
	return !j.config.Moving()
}

// Finish checks that all work completed during the fault-free period at the end of the run.
func (j *Judge) Finish() {
	if m := j.config.Move; j.config.Moving() {
		missing := [...]string{
			0:              "The source has not received Freeze",
			shards.Freeze:  "The destination has not received Install",
			shards.Install: "The source has not received Drop",
			shards.Drop:    "The source has applied Drop, but no mover has cleared the move",
		}[j.latest.applied]
		j.world.Fail(RuleSucceed, "Move %d of shard %d is still in the register. %s.", m.Number, m.Shard, missing)
	}
	for _, node := range []int{Ana, Ben} {
		if c := j.clients[node]; c != nil && len(c.queue) > 0 {
			j.world.Fail(RuleProgress, "%s is still waiting for \"%v\".", j.Name(node), c.queue[0])
		}
	}
}

// report adds an event to the diagram and to Events.
func (j *Judge) report(format string, args ...any) {
	if j.world.Tracing() {
		j.world.Note(format, args...)
		j.Events = append(j.Events, fmt.Sprintf("tick %2d  ", j.world.Now())+fmt.Sprintf(format, args...))
	}
}
