package experiments

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// run provides queries over a story, which is the result of one simulator run in the form of a
// space-time diagram. The diagram has a lane for each node and each person. An arrow is a message
// between two lanes, a mark is an event on one lane, and a node's card shows its role, term, value
// and log at a given time.
//
// The queries never look at the story's narration, because the tests use them to verify that
// narration.
type run struct {
	*lab.Story
	order *lab.Order
}

const (
	// instant is a tolerance in milliseconds. A story shifts simultaneous events by less than this
	// to put them in order.
	instant = .002
	// end is a time after every event.
	end = math.MaxFloat64
	// anyone is a wildcard that matches every lane. ana and ben are the lanes of the two clients.
	anyone = 0
	ana    = world.FirstClient
	ben    = ana + 1
)

// period is a time interval in milliseconds. Both ends are inclusive.
type period struct{ from, to float64 }

var always = period{0, end}

func around(at float64) period { return period{at - instant, at + instant} }
func until(at float64) period  { return period{0, at + instant} }
func since(at float64) period  { return period{at - instant, end} }

func (p period) has(at float64) bool { return p.from <= at && at <= p.to }

// lane returns the diagram lane for a node number or a person's name.
func (r run) lane(name string) int {
	if i := slices.Index(r.People, name); i >= 0 {
		return ana + i
	}
	return number(name)
}

// number parses text as an integer, and returns 0 if it is not one.
func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

// card returns the state that a node's card shows at the given time.
func (r run) card(node int, at float64) (card lab.State) {
	for _, s := range r.States {
		// States are in time order. If at precedes all of them, return the node's first state.
		if s.Node == node && (card.Node == 0 || s.At <= at+instant) {
			card = s
		}
	}
	return card
}

// leader returns the leader with the highest term at the given time, or 0 if there is no leader.
func (r run) leader(at float64) int {
	var best lab.State
	for node := 1; node <= r.Nodes; node++ {
		if c := r.card(node, at); c.Role == "leader" && c.Term > best.Term {
			best = c
		}
	}
	return best.Node
}

// arrows returns the messages between two lanes that have the given text and were sent during p. An
// empty text matches any message.
func (r run) arrows(from, to int, text string, p period) []*lab.Arrow {
	return slices.DeleteFunc(slices.Clone(r.Arrows), func(a *lab.Arrow) bool {
		return (from != anyone && a.From != from) || (to != anyone && a.To != to) ||
			(text != "" && a.Text != text) || !p.has(a.SentAt)
	})
}

// sent reports whether any matching message was sent (see arrows). arrived and lost also require
// that the message was delivered or lost, respectively.
func (r run) sent(from, to int, text string, p period) bool {
	return len(r.arrows(from, to, text, p)) > 0
}

func (r run) arrived(from, to int, text string, p period) bool {
	return slices.ContainsFunc(r.arrows(from, to, text, p), func(a *lab.Arrow) bool { return !a.Lost })
}

func (r run) lost(from, to int, text string, p period) bool {
	return slices.ContainsFunc(r.arrows(from, to, text, p), func(a *lab.Arrow) bool { return a.Lost })
}

// marks returns the marks of the given kind on a lane during p. See lab.Mark for the kinds.
func (r run) marks(lane int, kind string, p period) []lab.Mark {
	return slices.DeleteFunc(slices.Clone(r.Marks), func(m lab.Mark) bool {
		return (lane != anyone && m.Place != lane) || m.Kind != kind || !p.has(m.At)
	})
}

func (r run) marked(lane int, kind string, p period) bool { return len(r.marks(lane, kind, p)) > 0 }

// gotResult reports whether the person received the given result at the given time.
func (r run) gotResult(person int, text string, at float64) bool {
	// A result is drawn as a "reply" mark, or as an "odd" mark if it is surprising, such as a stale
	// value.
	return slices.ContainsFunc(append(r.marks(person, "reply", around(at)), r.marks(person, "odd", around(at))...),
		func(m lab.Mark) bool { return m.Text == text })
}

// lastRead returns the outcome of the last get.
func (r run) lastRead() (read lab.Answer) {
	for _, a := range r.Answers {
		if a.Do == "get" {
			read = a
		}
	}
	return read
}

// hadOutcome reports whether the person named who performed an operation of the given kind, such as
// "get", with the given outcome.
func (r run) hadOutcome(who, kind, value string) bool {
	return slices.ContainsFunc(r.Answers, func(a lab.Answer) bool {
		return a.Who == who && a.Do == kind && a.Value == value
	})
}

// longestMs returns the highest latency of any client operation, in milliseconds.
func (r run) longestMs() (ms float64) {
	for _, a := range r.Answers {
		ms = max(ms, a.Ms)
	}
	return ms
}

// hasEntry reports whether a node's card shows a log entry with the given text at the given time.
func (r run) hasEntry(node int, text string, at float64) bool {
	return slices.ContainsFunc(r.card(node, at).Log, func(c lab.Cell) bool { return c.Text == text })
}

// shares returns how many partitions each node holds at the given time, for the nodes numbered 1
// through nodes.
func (r run) shares(nodes int, at float64) (shares []int) {
	for node := 1; node <= nodes; node++ {
		shares = append(shares, number(r.card(node, at).Value))
	}
	return shares
}

// locked reports whether a node's card shows its account as locked at the given time.
func (r run) locked(node int, at float64) bool {
	return strings.HasSuffix(r.card(node, at).About, "locked")
}

// bothVoted reports whether the coordinator, node 1, received yes votes that both participants sent
// within the first 35 ms.
func bothVoted(r run) bool {
	return r.arrived(2, 1, "yes", until(35)) && r.arrived(3, 1, "yes", until(35))
}
