package lab

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/sim/world"
)

// Story contains everything that a page needs to display a run. Times are in ms since the start of
// the scenario. They can differ from the simulator's by less than 1 µs, to give events with the
// same time an order.
type Story struct {
	People []string `json:"people"`
	Nodes  int      `json:"nodes"`
	Leader int      `json:"leader"` // at the start
	FromMs float64  `json:"from"`
	Keys   []string `json:"keys"`           // keys of the clients' operations
	Key    string   `json:"key"`            // Order.Key
	Only   bool     `json:"only,omitempty"` // Order.Only

	Arrows []*Arrow `json:"arrows"`
	Marks  []Mark   `json:"marks"`
	Spans  []*Span  `json:"spans"`
	States []State  `json:"states"`
	Steps  []Step   `json:"steps"`          // sorted by time
	Ring   *Ring    `json:"ring,omitempty"` // of a Placement; it replaces the diagram

	Answers []Answer `json:"answers"`
	Found   string   `json:"found"` // the result that Order.Measure selects
	Verdict Verdict  `json:"verdict"`
	Hash    string   `json:"hash"` // world.Result.Hash; the same order gives the same hash
	Events  uint64   `json:"events"`
}

// Arrow is a message. Nodes have the numbers 1, 2, …, and people 101, 102, …
type Arrow struct {
	From  int     `json:"from"`
	To    int     `json:"to"`
	Left  float64 `json:"t"`
	Came  float64 `json:"u"`
	Kind  string  `json:"kind"` // client, raft or move
	Text  string  `json:"text,omitempty"`
	Lost  bool    `json:"lost,omitempty"`
	Minor bool    `json:"minor,omitempty"` // not important for the story
}

// Mark is an event at one node or person.
type Mark struct {
	At    float64 `json:"t"`
	Place int     `json:"lane"`
	// Kind is call, reply, odd or timeout; entry, disk, commit, value, same, leads, down or start; locked, voted or asked.
	Kind  string `json:"kind"`
	Text  string `json:"text,omitempty"`
	Minor bool   `json:"minor,omitempty"`
}

// Span is a fault with a duration.
type Span struct {
	From  float64 `json:"t"`
	To    float64 `json:"u,omitempty"` // 0: until the end
	What  string  `json:"what"`        // one of world.FaultKinds, or aside
	Place int     `json:"lane"`
	Peer  int     `json:"peer,omitempty"`
	Text  string  `json:"text"`
}

// State is the state of a node from a given time on.
type State struct {
	At       float64 `json:"t"`
	Node     int     `json:"n"`
	Role     string  `json:"role"`            // leader, follower, seeking, down, spare (it holds no data)
	About    string  `json:"about,omitempty"` // replaces the role and the term on the card
	Term     uint64  `json:"term"`
	Value    string  `json:"value"`
	Log      []Cell  `json:"log,omitempty"`  // newest entries from clients
	Snapshot uint64  `json:"snap,omitempty"` // index of the newest snapshot; 0: none since the cluster began
}

// Cell is a log entry.
type Cell struct {
	Text string `json:"text"`
	Is   string `json:"is"` // written, disk, committed
}

// Step is a sentence of the story.
type Step struct {
	At   float64 `json:"t"`
	Text string  `json:"text"`
	Tone string  `json:"tone,omitempty"` // good, odd, bad
	Code string  `json:"code,omitempty"` // function of the product
}

// Answer is the outcome of an operation.
type Answer struct {
	Who   string  `json:"who"`
	Do    string  `json:"do"`
	Value string  `json:"value"` // or "unknown", "failed", "refused"
	Ms    float64 `json:"ms"`    // duration

	Old     bool `json:"old,omitempty"`     // a newer value was acknowledged before the read began
	Foreign bool `json:"foreign,omitempty"` // no client has written this value
}

// RunnerPackage is the program that executes an order.
const RunnerPackage = "github.com/prakashpandey/vegadb/lab/runner"

// Run executes an order. simulate is world.Run, which only programs with the seeded runtime have.
func Run(o *Order, simulate func(world.Config) *world.Result) (*Story, error) {
	if o.Placement != nil {
		return o.Placement.story()
	}
	c, err := o.config()
	if err != nil {
		return nil, err
	}
	r := simulate(c)
	told := *o
	for _, b := range r.Broken {
		if _, why, missed := strings.Cut(b, world.NoFlip); missed { // the order is wrong, not the product
			return nil, fmt.Errorf("no bit can flip at that time: %s", why)
		}
	}
	if o.Flags != "" { // thousands of operations
		told.Brief = true
		if problems := r.History.Problems; o.Key == "" && len(problems) > 0 {
			told.Key = problems[len(problems)-1].Key
			told.Only = true
		}
	}
	t := newNarrator(&told, r)
	for i := 0; i < len(r.Events) && !t.ended; i++ {
		t.tell(&r.Events[i])
	}
	return t.finish(r), nil
}

// finish completes the story after the run.
func (t *narrator) finish(r *world.Result) *Story {
	s := t.story
	t.bulk = 0
	t.addLateStates()
	for _, a := range t.order.Asides {
		s.Spans = append(s.Spans, &Span{
			From:  float64(a.AtMs),
			To:    float64(a.AtMs + a.ForMs),
			What:  "aside",
			Place: firstPerson + a.Person,
			Text:  a.Text,
		})
		s.Steps = append(s.Steps, Step{At: float64(a.AtMs), Text: a.Sentence, Tone: "odd"})
	}
	slices.SortStableFunc(s.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	s.Hash = fmt.Sprintf("%016x", r.Hash)
	s.Events = uint64(len(r.Events))
	s.Verdict = t.judge(r)
	s.Found = measures[t.order.Measure](t)
	for _, a := range s.Arrows {
		a.Left = short(a.Left)
		a.Came = short(a.Came)
	}
	return s
}

// short rounds to 0.1 µs.
func short(ms float64) float64 { return math.Round(ms*1e4) / 1e4 }

// Abridged returns a copy without the minor arrows and marks, which a page shows only on request.
func (s *Story) Abridged() *Story {
	c := *s
	c.Arrows = slices.DeleteFunc(slices.Clone(s.Arrows), func(a *Arrow) bool { return a.Minor })
	c.Marks = slices.DeleteFunc(slices.Clone(s.Marks), func(m Mark) bool { return m.Minor })
	return &c
}
