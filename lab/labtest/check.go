package labtest

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file checks a story's captions against the run's events. It shares no code with the
// narrator. Each caption is divided into phrases, and a rule for each phrase looks for an event at
// the caption's time that makes the phrase true.

// instantMs is the distance within which a caption belongs to an event. It allows for the offsets
// that order simultaneous steps, and for faults that share a step.
const instantMs = .11

// phrase is a part of a caption, together with an event that may have caused it.
type phrase struct {
	*Run
	groups []string // the groups that the rule's pattern has captured
	ms     float64  // the time of the event
	place  int      // the place of the event
	before Events   // the events that precede it
	upTo   Events   // the same, followed by the event itself
}

// rule checks the phrases that match a pattern.
type rule struct {
	pattern *regexp.Regexp
	holds   func(p phrase, what any) bool
}

// placeholders are the abbreviations in patterns. The first phrase of a caption always begins with a
// capital letter, and so do the names in tests.
var placeholders = strings.NewReplacer(
	"{node}", `[Nn]ode (\d)`,
	"{nodes}", `(all nodes|nodes? \d(?:(?:,| and) \d)*)`,
	"{who}", `(\pL+)`,
	"{bold}", `\*\*((?:\\.|[^*\\`+"`"+`])+)\*\*`,
	"{text}", `((?:\\.|[^*\\`+"`"+`])+)`,
	"{n}", `(\d+)`,
	"**", `\*\*`,
)

// on returns a rule for phrases that are caused by an event of type T. If the pattern begins with
// "^", its first group must name the node or the person at which the event happened.
func on[T any](pattern string, holds func(p phrase, what T) bool) rule {
	pattern, namesPlace := strings.CutPrefix(pattern, "^")
	return rule{regexp.MustCompile(`^` + placeholders.Replace(pattern) + `(?: |$)`), func(p phrase, what any) bool {
		event, isT := what.(T)
		return isT && (!namesPlace || p.lane(1) == p.place) && holds(p, event)
	}}
}

// lane returns the place of the node or the person that a group names.
func (p phrase) lane(group int) int {
	if i := slices.Index(p.Story.People, p.groups[group]); i >= 0 {
		return world.FirstClient + i
	}
	return p.number(group)
}

func (p phrase) number(group int) int {
	n, _ := strconv.Atoi(p.groups[group])
	return n
}

var escaped = regexp.MustCompile(`\\(.)`)

// text returns a group as a reader sees it.
func (p phrase) text(group int) string { return escaped.ReplaceAllString(p.groups[group], "$1") }

// shows reports whether a displayed text is the given value, or its beginning and an ellipsis.
func shows(displayed, value string) bool {
	beginning, isCut := strings.CutSuffix(displayed, "…")
	return displayed == value || (isCut && beginning != "" && strings.HasPrefix(value, beginning))
}

// call returns the latest call of a client.
func (p phrase) call(client int) Event[world.Call] { return Last[world.Call](p.upTo, client) }

// CheckCaptions returns an error for each caption that the events do not support, and for each
// fault, operation and result that the story leaves out. A caption that no rule covers is passed to
// other, which reports whether it can check that caption. other may be nil.
func (r *Run) CheckCaptions(other func(lab.Step) bool) (problems []error) {
	told := map[int]bool{} // the indexes of the events that have a caption
	for _, step := range r.Story.Steps {
		for rest := r.cutOpening(step, told); rest != ""; {
			i := slices.IndexFunc(rules, func(u rule) bool { return u.pattern.MatchString(rest) })
			if i < 0 {
				if other == nil || !other(step) {
					problems = append(problems, fmt.Errorf("at %.3f ms, no rule covers %q", step.At, rest))
				}
				break
			}
			groups := rules[i].pattern.FindStringSubmatch(rest)
			rest = rest[len(groups[0]):]
			if !r.atStep(step, told, func(p phrase, what any) bool {
				p.groups = groups
				return rules[i].holds(p, what)
			}) {
				problems = append(problems, fmt.Errorf("at %.3f ms, no event supports %q", step.At, groups[0]))
			}
		}
	}
	for i, e := range r.Events {
		if e.Ms >= r.Story.FromMs && !r.isShown(i, told[i]) {
			problems = append(problems, fmt.Errorf("at %.3f ms, the story leaves out %T%+[2]v at %d", e.Ms, e.What, e.Place))
		}
	}
	return problems
}

// atStep reports whether any event at the time of a step satisfies holds, and adds those to told.
func (r *Run) atStep(step lab.Step, told map[int]bool, holds func(phrase, any) bool) (found bool) {
	for i, e := range r.Events {
		if math.Abs(e.Ms-step.At) <= instantMs &&
			holds(phrase{Run: r, ms: e.Ms, place: e.Place, before: r.Events[:i], upTo: r.Events[:i+1]}, e.What) {
			told[i] = true
			found = true
		}
	}
	return found
}

// openings are the default sentences that introduce an operation.
var openings = map[string]string{
	"get":      "{who} reads “{key}”.",
	"put":      "{who} sets “{key}” to “{value}”.",
	"swap":     "{who} sets “{key}” to “{value}”, if nobody has changed it since {who} last saw it.",
	"incr":     "{who} adds 1 to “{key}”.",
	"delete":   "{who} deletes “{key}”.",
	"lock":     "{who} wants the lock “{key}”.",
	"transfer": "{who} moves {value} from the first account to the second.",
	"balances": "{who} looks at both accounts.",
}

var markdown = regexp.MustCompile("[*`\\\\]")

// cutOpening returns the text of a step without the sentence that introduces an operation, or that
// the order supplies as an aside.
func (r *Run) cutOpening(step lab.Step, told map[int]bool) string {
	if slices.ContainsFunc(r.Order.Asides, func(a lab.Aside) bool { return a.Sentence == step.Text }) {
		return ""
	}
	display := func(text string) string {
		if runes := []rune(text); len(runes) > 24 {
			text = string(runes[:23]) + "…"
		}
		return markdown.ReplaceAllString(text, `\$0`)
	}
	rest := step.Text
	r.atStep(step, told, func(p phrase, what any) bool {
		c, isCall := what.(world.Call)
		if !isCall {
			return false
		}
		template := openings[c.Step.Do]
		if verb, custom := r.Order.Words[c.Step.Do+" "+c.Op.Key]; custom {
			template = verb.Sentence
		}
		after, found := strings.CutPrefix(step.Text, strings.NewReplacer(
			"{who}", r.Story.People[p.place-world.FirstClient],
			"{key}", display(c.Op.Key), "{value}", display(c.Step.Value)).Replace(template))
		if found {
			rest = strings.TrimPrefix(after, " ")
		}
		return found
	})
	return rest
}

// isShown reports whether the story shows as much of an event as it must. told is whether the event
// has a caption.
func (r *Run) isShown(index int, told bool) bool {
	e := r.Events[index]
	switch what := e.What.(type) {
	case world.Fault:
		return told || what.Ends
	case world.HeldBack:
		return told
	case world.Call:
		return told || what.Repetition > 0
	case world.Skipped:
		return told
	case world.Return:
		p := phrase{Run: r, ms: e.Ms, place: e.Place, upTo: r.Events[:index+1]}
		marked := slices.ContainsFunc(r.Story.Marks, func(m lab.Mark) bool {
			return m.Place == e.Place && math.Abs(m.At-e.Ms) <= instantMs && shows(m.Text, p.result(what))
		})
		// A repeating step needs a caption for its last result, and for each change of a value that it reads.
		c := p.call(e.Place).What
		previous := Last[world.Return](r.Events[:index], e.Place).What
		isRoutine := c.Repetition < c.Step.Times-1 &&
			(!c.Step.Reads() || (c.Repetition > 0 && previous.Got == what.Got && previous.Outcome == what.Outcome))
		return marked && (told || isRoutine)
	case world.Phase:
		// A client that has not performed or skipped all of its operations needs a caption.
		return what != "end" || told || !slices.ContainsFunc(All[world.Call](r.Events, Anywhere),
			func(c Event[world.Call]) bool { return isWaiting(r.Events, c.Place) })
	}
	return true
}

// isWaiting reports whether a client is in the middle of an operation after the events.
func isWaiting(events Events, client int) bool {
	return len(All[world.Call](events, client)) > len(All[world.Return](events, client))
}

// result returns the label for the result of the operation that has just ended at p.place.
func (p phrase) result(op world.Return) string {
	reply := Last(p.upTo, Anywhere, func(r world.Response) bool { return r.To == p.place })
	switch {
	case op.Outcome == lincheck.Failed && reply.Ms >= p.call(p.place).Ms && errorLabels[reply.What.Status] != "":
		return errorLabels[reply.What.Status]
	case op.Outcome != lincheck.OK:
		return string(op.Outcome)
	case op.Kind == lincheck.Get && !op.Found:
		return p.nothing()
	case op.Kind == lincheck.Get, op.Kind == lincheck.Do:
		return op.Got
	case op.Kind == lincheck.Increment:
		return fmt.Sprint(op.Sum)
	case op.Kind == lincheck.CompareAndPut && !op.Found:
		return "rejected"
	}
	return "done"
}

func (r *Run) nothing() string {
	if r.Order.Nothing == "" {
		return "nothing"
	}
	return r.Order.Nothing
}
