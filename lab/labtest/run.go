package labtest

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// Run is an executed order, with the story and the events from which the story was made.
type Run struct {
	Order  *lab.Order
	Story  *lab.Story
	Events Events

	began time.Duration // the simulator's time when the scenario began
}

// Events is a sequence of events in time order. What never holds a pointer.
type Events []Event[any]

// Event is a world.Event, with its time in milliseconds since the start of the scenario.
type Event[T any] struct {
	Ms    float64
	Place int
	What  T
}

// Anywhere matches every Event.Place.
const Anywhere = -1

// eventTypes maps the type names that the runner prints to the types that tests use.
var eventTypes = func() map[string]reflect.Type {
	types := map[string]reflect.Type{
		"*world.Exchange":    reflect.TypeFor[Exchange](),
		"world.Participated": reflect.TypeFor[Participated](),
	}
	for _, e := range []any{
		world.Phase(""), world.Fault{}, world.Process{}, world.Ready{}, world.Fatal{}, world.Halted{},
		world.HeldBack{}, world.Snapshot{}, world.Replica{}, world.Appended{}, world.Applied{}, world.Members{},
		world.Frame{}, world.Request{}, world.Response{}, world.Call{}, world.Return{}, world.Timeout(0),
		world.Skipped(0),
	} {
		t := reflect.TypeOf(e)
		types[t.String()] = t
		types["*"+t.String()] = t
	}
	return types
}()

// decodeRun reads the output of `runner -events`, up to the end of the scenario.
func decodeRun(o *lab.Order, in *json.Decoder) (*Run, error) {
	r := &Run{Order: o}
	if err := in.Decode(&r.Story); err != nil {
		return nil, err
	}
	var events []world.Event
	for in.More() && (len(events) == 0 || events[len(events)-1].What != world.Phase("end")) {
		var e struct {
			world.Event
			Type string
			What json.RawMessage
		}
		if err := in.Decode(&e); err != nil {
			return nil, err
		}
		if eventTypes[e.Type] == nil {
			continue
		}
		what := reflect.New(eventTypes[e.Type])
		if err := json.Unmarshal(e.What, what.Interface()); err != nil {
			return nil, err
		}
		e.Event.What = what.Elem().Interface()
		if e.Event.What == world.Phase("scenario") {
			r.began = e.At
		}
		events = append(events, e.Event)
	}
	for _, e := range events {
		r.Events = append(r.Events, Event[any]{r.Ms(e.At), e.Place, e.What})
	}
	return r, nil
}

// Ms converts a time of the simulator, such as world.Message.Arrived, to that of an Event. Zero,
// which means never, becomes infinity.
func (r *Run) Ms(at time.Duration) float64 {
	if at == 0 {
		return math.Inf(1)
	}
	return float64(at-r.began) / float64(time.Millisecond)
}

// Between returns the events within a period, including both ends.
func (all Events) Between(fromMs, toMs float64) Events {
	return slices.DeleteFunc(slices.Clone(all), func(e Event[any]) bool { return e.Ms < fromMs || e.Ms > toMs })
}

// All returns the events of type T at a place that satisfy all conditions.
func All[T any](events Events, place int, conditions ...func(T) bool) (found []Event[T]) {
	for _, e := range events {
		what, isT := e.What.(T)
		fails := func(condition func(T) bool) bool { return !condition(what) }
		if isT && (place == Anywhere || e.Place == place) && !slices.ContainsFunc(conditions, fails) {
			found = append(found, Event[T]{e.Ms, e.Place, what})
		}
	}
	return found
}

// Any reports whether All would return an event.
func Any[T any](events Events, place int, conditions ...func(T) bool) bool {
	return len(All(events, place, conditions...)) > 0
}

// Last returns the last event that All would return, or the zero value if there is none.
func Last[T any](events Events, place int, conditions ...func(T) bool) (last Event[T]) {
	if found := All(events, place, conditions...); len(found) > 0 {
		return found[len(found)-1]
	}
	return last
}

// Replica returns the state of a node's replica of partition 0 after the events. It is the zero
// value if the node is down.
func (all Events) Replica(node int) world.Replica { return all.replicaOf(0, node) }

func (all Events) replicaOf(partition, node int) world.Replica {
	for _, e := range slices.Backward(all) {
		if _, restarted := e.What.(world.Process); restarted && e.Place == node {
			break
		}
		if r, isReplica := e.What.(world.Replica); isReplica && e.Place == node && int(r.Group) == partition+1 {
			return r
		}
	}
	return world.Replica{}
}

// Running reports whether a node has a process after the events.
func (all Events) Running(node int) bool { return Last[world.Process](all, node).What.Up }

// Faults returns the faults that have started but not ended during the events.
func (all Events) Faults() (active []Event[world.Fault]) {
	for _, f := range All[world.Fault](all, Anywhere) {
		active = slices.DeleteFunc(active, func(started Event[world.Fault]) bool {
			return started.Place == f.Place && started.What.Index == f.What.Index
		})
		if !f.What.Ends {
			active = append(active, f)
		}
	}
	return active
}

// HasFault reports whether a fault of any of the given kinds affects a node after the events.
func (all Events) HasFault(node int, kinds ...string) bool {
	return slices.ContainsFunc(all.Faults(), func(f Event[world.Fault]) bool {
		return f.Place == node && slices.Contains(kinds, f.What.Name)
	})
}

// Carries returns a condition for frames with a Raft message of the given type for partition 0.
func Carries(kind raftpb.MessageType, conditions ...func(*raftpb.Message) bool) func(world.Frame) bool {
	return frameWith(func(m *raftgroup.Message) bool {
		fails := func(condition func(*raftpb.Message) bool) bool { return !condition(m.Raft) }
		return m.Round == nil && m.Group == 1 && m.Raft.GetType() == kind && !slices.ContainsFunc(conditions, fails)
	})
}

// AsksForConfirmation is the condition for frames with which a leader has its leadership confirmed.
var AsksForConfirmation = frameWith(func(m *raftgroup.Message) bool { return m.Round != nil && !m.Round.IsResponse })

func frameWith(condition func(*raftgroup.Message) bool) func(world.Frame) bool {
	return func(f world.Frame) (found bool) {
		_ = raftgroup.DecodeMessages(f.Data, func(m *raftgroup.Message) { found = found || condition(m) })
		return found
	}
}

// Transcript returns the story's captions with their times, one per line.
func (r *Run) Transcript() string {
	var b strings.Builder
	for _, step := range r.Story.Steps {
		fmt.Fprintf(&b, "%9.3f %-4s %s\n", step.At, step.Tone, step.Text)
	}
	return b.String()
}
