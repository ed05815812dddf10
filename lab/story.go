package lab

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/sim/world"
)

// Story is the presentation of a simulator run in the laboratory's web page. It consists of a
// space-time diagram with one lane for each node and each person (client), a status card for each
// node, and a narration.
//
// Times are in milliseconds since the start of the scenario. They may differ from the simulator's
// times by less than 1 µs, because simultaneous events are shifted slightly to put them in order.
type Story struct {
	People []string `json:"people"`
	Nodes  int      `json:"nodes"`
	Leader int      `json:"leader"` // the initial leader
	FromMs float64  `json:"from"`
	Keys   []string `json:"keys"`           // all keys that the clients used
	Key    string   `json:"key"`            // Order.Key
	Only   bool     `json:"only,omitempty"` // Order.Only

	Arrows []*Arrow `json:"arrows"`
	Marks  []Mark   `json:"marks"`
	Spans  []*Span  `json:"spans"`
	States []State  `json:"states"`
	Steps  []Step   `json:"steps"`          // sorted by time
	Ring   *Ring    `json:"ring,omitempty"` // set for a Placement, and shown instead of the diagram

	Answers []Answer `json:"answers"`
	Found   string   `json:"found"` // the result that Order.Measure selects
	Verdict Verdict  `json:"verdict"`
	Hash    string   `json:"hash"` // world.Result.Hash, which depends only on the order
	Events  uint64   `json:"events"`
}

// Arrow is a message in the diagram. From and To are lane numbers, which start at 1 for nodes and
// at 101 for people.
type Arrow struct {
	From      int     `json:"from"`
	To        int     `json:"to"`
	SentAt    float64 `json:"t"`
	ArrivedAt float64 `json:"u"`
	Kind      string  `json:"kind"` // client, raft or move
	Text      string  `json:"text,omitempty"`
	Short     string  `json:"short,omitempty"`     // if set, replaces Text on a phone
	Partition int     `json:"partition,omitempty"` // the partition that moves, counted from 1
	Lost      bool    `json:"lost,omitempty"`
	Minor     bool    `json:"minor,omitempty"` // not important to the story
}

// Mark is an event on the lane of one node or person.
type Mark struct {
	At    float64 `json:"t"`
	Place int     `json:"lane"`
	// Kind is call, reply, odd or timeout for a person. For a node, it is entry, disk, commit,
	// value, same, leads, snap, down or start, or, in a transaction, locked, voted or asked.
	Kind  string `json:"kind"`
	Text  string `json:"text,omitempty"`
	Short string `json:"short,omitempty"` // if set, replaces Text on a phone
	Minor bool   `json:"minor,omitempty"`
}

// Span is something that lasts for a period of time, usually a fault.
type Span struct {
	From  float64 `json:"t"`
	To    float64 `json:"u,omitempty"` // 0 if it lasts until the end
	What  string  `json:"what"`        // one of world.FaultKinds, "aside" or "repeats"
	Place int     `json:"lane"`
	Peer  int     `json:"peer,omitempty"`
	Text  string  `json:"text"`
}

// State is what a node's card shows from time At onward.
type State struct {
	At       float64 `json:"t"`
	Node     int     `json:"n"`
	Role     string  `json:"role"`            // leader, follower, seeking, down or spare (no data yet)
	About    string  `json:"about,omitempty"` // if set, shown instead of the role and term
	Term     uint64  `json:"term"`
	Value    string  `json:"value"`
	Log      []Cell  `json:"log,omitempty"`  // the most recent client entries
	Snapshot uint64  `json:"snap,omitempty"` // index of the newest snapshot, or 0 for the initial one
}

// Cell is a log entry on a node's card.
type Cell struct {
	Text  string `json:"text"`
	Short string `json:"short,omitempty"` // if set, replaces Text on a phone
	Is    string `json:"is"`              // written, disk or committed
}

// Step is one step of the narration, consisting of one or a few sentences.
type Step struct {
	At   float64 `json:"t"`
	Text string  `json:"text"`
	Tone string  `json:"tone,omitempty"` // good, odd or bad
	Code string  `json:"code,omitempty"` // the VegaDB function responsible
}

// Answer is the outcome of an operation.
type Answer struct {
	Who    string  `json:"who"`
	Do     string  `json:"do"`
	Result Result  `json:"result"`
	Value  string  `json:"value"` // the label for the result
	Ms     float64 `json:"ms"`    // how long the operation took

	Old     bool `json:"old,omitempty"`     // a newer value was acknowledged before the read began
	Foreign bool `json:"foreign,omitempty"` // no client has written this value
}

// RunnerPackage is the import path of the command that executes an order.
const RunnerPackage = "github.com/prakashpandey/vegadb/lab/runner"

// Run executes an order and returns its story. The caller passes world.Run as simulate, because
// that function exists only in programs built with the seeded runtime. If the order is wrong, the
// error is of type [Problems].
func Run(o *Order, simulate func(world.Config) *world.Result) (*Story, error) {
	if o.Placement != nil {
		return o.Placement.story()
	}
	p, problems := newPlan(o)
	if problems != nil {
		return nil, problems
	}
	r := simulate(p.config)
	if problems := failedFaults(r.Events); problems != nil {
		return nil, problems
	}
	// A run given by simulator flags has thousands of operations, so keep its story brief. If it
	// violated a guarantee, focus on the affected key.
	if p.Flags != "" {
		p.Brief = true
		if violations := r.History.Problems; p.Key == "" && len(violations) > 0 {
			p.Key = violations[len(violations)-1].Key
			p.Only = true
		}
	}
	t := newNarrator(p, r)
	for i := 0; i < len(r.Events) && !t.ended; i++ {
		t.narrate(&r.Events[i])
	}
	return t.finish(r), nil
}

// finish completes the story after the run.
func (t *narrator) finish(r *world.Result) *Story {
	s := t.story
	t.addDeferredStates()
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
		a.SentAt = roundMs(a.SentAt)
		a.ArrivedAt = roundMs(a.ArrivedAt)
	}
	return s
}

// roundMs rounds a time in milliseconds to the nearest 0.1 µs.
func roundMs(ms float64) float64 { return math.Round(ms*1e4) / 1e4 }

// Abridged returns a copy without the minor arrows and marks, which a page shows only on request.
func (s *Story) Abridged() *Story {
	c := *s
	c.Arrows = slices.DeleteFunc(slices.Clone(s.Arrows), func(a *Arrow) bool { return a.Minor })
	c.Marks = slices.DeleteFunc(slices.Clone(s.Marks), func(m Mark) bool { return m.Minor })
	return &c
}
