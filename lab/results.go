package lab

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file classifies the results of operations, and formats them as short labels, such as "done"
// or "not me". Labels are only displayed. A stored value can look like any of them, so the narrator
// bases its decisions on a Result or a wire.Status instead.

// Result is the way in which an operation ended.
type Result string

// The possible results.
const (
	Done     Result = "done"     // a write has taken effect
	Value    Result = "value"    // a read or an increment has returned a value
	Missing  Result = "missing"  // a read has found that the key does not exist
	Rejected Result = "rejected" // the condition of a swap or a lock did not hold
	Invalid  Result = "invalid"  // a node has replied with an error, and nothing has changed
	Failed   Result = "failed"   // the client has given up, and nothing has changed
	Unknown  Result = "unknown"  // the client has given up on a write that may have taken effect
	Pending  Result = "pending"  // the client is still waiting when the run ends
)

func (r Result) succeeded() bool { return r == Done || r == Value || r == Missing }

// result classifies p's completed operation, and returns the label for its result.
func (t *narrator) result(p *person, op lincheck.Op) (Result, string) {
	isError := p.response != nil && p.response.Status >= wire.InvalidArgument &&
		p.response.Status.Info().Retry == wire.RetryNone
	switch {
	case op.Outcome == lincheck.Unknown:
		return Unknown, "unknown"
	case op.Outcome == lincheck.Failed && isError:
		return Invalid, t.responseText(p.response)
	case op.Outcome == lincheck.Failed:
		return Failed, "failed"
	// For a compare-and-put, Found reports whether the comparison succeeded.
	case op.Kind == lincheck.CompareAndPut && !op.Found:
		return Rejected, "rejected"
	case op.Kind == lincheck.Get && !op.Found:
		return Missing, t.nothing()
	case !p.writes():
		return Value, truncate(op.Got, valueRunes)
	case op.Kind == lincheck.Increment:
		return Value, strconv.FormatInt(op.Sum, 10)
	}
	return Done, "done"
}

// redirects reports whether a status tells the client to try another node.
func redirects(s wire.Status) bool { return s == wire.NotLeader || s == wire.Unavailable }

// responseText returns the label for the arrow of a node's reply.
func (t *narrator) responseText(r *world.Response) string {
	switch s := r.Status; {
	case s == wire.NotFound && r.Request.Op == wire.OpGet:
		return t.nothing()
	case s == wire.OK, s == wire.NotFound:
		return cmp.Or(truncate(r.Value, valueRunes), "done")
	case s < wire.InvalidArgument:
		return "rejected"
	case redirects(s):
		return "not me"
	case s == wire.NotInteger:
		return "not a number"
	case s == wire.Overflow:
		return "too large"
	case s.Info().Retry == wire.RetrySafe:
		return "not now"
	case s.Info().Retry == wire.RetryUnknown:
		return "unknown"
	}
	return "error " + r.Status.Info().Name
}

// entryText returns the text for the log entry of a write.
func entryText(r *world.Request) string {
	switch r.Op {
	case wire.OpIncrement:
		return "+1"
	case wire.OpDelete:
		return "delete"
	}
	return truncate(cmp.Or(r.Value, r.Key), entryRunes)
}

// The maximum lengths, in runes, of log entries, of values, and of labels on a phone.
const entryRunes, valueRunes, phoneRunes = 12, 24, 7

// truncate shortens text to at most maxRunes runes, ending it with an ellipsis if it was too long.
func truncate(text string, maxRunes int) string {
	if r := []rune(text); len(r) > maxRunes {
		return string(r[:maxRunes-1]) + "…"
	}
	return text
}

// escape protects a key or a value from being read as Markdown in a step.
func escape(text string) string {
	return strings.NewReplacer(`\`, `\\`, "*", `\*`, "`", "\\`").Replace(text)
}

// nothing returns the text that the story shows for a missing value.
func (t *narrator) nothing() string {
	return cmp.Or(t.order.Nothing, "nothing")
}
