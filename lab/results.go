package lab

import (
	"cmp"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file formats client operations and their results as short labels, such as "done", "+1" or
// "not me". The labels appear in a story, the captioned sequence diagram that the narrator builds
// from a simulated cluster run. There are three kinds: the outcome that the client reports
// (result), the reply that a node sends (responseText), and the entry in a node's log (entryText).

// result returns the label for the outcome of an operation that completed without an error. op is
// the operation as recorded in the run's history. A read or an arbitrary command (lincheck.Do) shows
// the value that it returned, an increment shows the new total, and other writes show "done".
func (t *narrator) result(op lincheck.Op) string {
	switch {
	// For a compare-and-put, Found reports whether the comparison succeeded.
	case op.Kind == lincheck.CompareAndPut && !op.Found:
		return "refused"
	case op.Kind == lincheck.Get && op.Found, op.Kind == lincheck.Do:
		return truncate(op.Got, valueRunes)
	case op.Kind == lincheck.Get:
		return t.nothing()
	case op.Kind == lincheck.Increment:
		return strconv.FormatInt(op.Sum, 10)
	}
	return "done"
}

// notMe is the label for a reply that tells the client to try another node.
const notMe = "not me"

// responseText returns the label for the arrow of a node's reply.
func (t *narrator) responseText(r *world.Response) string {
	switch r.Status {
	case wire.OK:
		return cmp.Or(truncate(r.Value, valueRunes), "done")
	case wire.NotFound:
		return t.nothing()
	case wire.NotLeader, wire.Unavailable:
		return notMe
	case wire.UnknownOutcome:
		return "unknown"
	}
	return "refused"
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

// The maximum lengths, in runes, of log entries and values in a story.
const entryRunes, valueRunes = 12, 24

// truncate shortens text to at most maxRunes runes, ending it with an ellipsis if it was too long.
func truncate(text string, maxRunes int) string {
	if r := []rune(text); len(r) > maxRunes {
		return string(r[:maxRunes-1]) + "…"
	}
	return text
}

// nothing returns the text that the story shows for a missing value.
func (t *narrator) nothing() string {
	return cmp.Or(t.order.Nothing, "nothing")
}
