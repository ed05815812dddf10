package listappend

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// Op is an append to a list, or a read of a whole list.
type Op struct {
	Key string `json:"key"`
	// Value is the value to append, which must be positive and unique for the key. If Value is
	// zero, the operation is a read.
	Value int `json:"append,omitempty"`
	// Length is the length of the list after an append, or 0 if it is unknown.
	Length int `json:"length,omitempty"`
	// List is the result of a read. It is valid only if the transaction's outcome is OK.
	List []int `json:"list,omitempty"`
}

// Reads reports whether the op is a read.
func (o *Op) Reads() bool { return o.Value == 0 }

// Txn is a transaction. A single-key command is represented as a transaction with one operation.
type Txn struct {
	Client int    `json:"client"`
	Form   string `json:"form"` // how it was sent, such as "EXEC"; informational
	Ops    []Op   `json:"ops"`

	// Call and Return are timestamps in nanoseconds, all from the same monotonic clock. Return is
	// meaningful only if the outcome is OK.
	Call    int64            `json:"call"`
	Return  int64            `json:"return"`
	Outcome lincheck.Outcome `json:"outcome"`
	Error   string           `json:"error,omitempty"` // informational
}

// only returns a copy of the transaction that is restricted to its operations on the given keys.
func (t *Txn) only(keys ...string) Txn {
	short := *t
	short.Ops = slices.DeleteFunc(slices.Clone(t.Ops), func(op Op) bool { return !slices.Contains(keys, op.Key) })
	return short
}

// String returns a one-line description of the transaction.
func (t *Txn) String() string {
	var ops []string
	for _, op := range t.Ops {
		switch {
		case !op.Reads():
			ops = append(ops, fmt.Sprintf("append %d to %s", op.Value, op.Key))
		case t.Outcome == lincheck.OK:
			ops = append(ops, fmt.Sprintf("read %s = %v", op.Key, op.List))
		default:
			ops = append(ops, "read "+op.Key)
		}
	}
	end := fmt.Sprintf("%s (%s)", t.Outcome, t.Error)
	if t.Outcome == lincheck.OK {
		end = fmt.Sprint("ok at ", time.Duration(t.Return))
	}
	return fmt.Sprintf("client %d, %s at %v: %s → %s",
		t.Client, t.Form, time.Duration(t.Call), strings.Join(ops, ", "), end)
}

// Anomaly is a kind of problem.
type Anomaly string

// These are the anomalies that the checker detects.
const (
	Cycle     Anomaly = "cycle"
	Doubled   Anomaly = "doubled value"
	Lost      Anomaly = "lost value"
	Aborted   Anomaly = "aborted value"
	Invented  Anomaly = "invented value"
	Diverged  Anomaly = "diverged reads"
	Misplaced Anomaly = "misplaced value" // position contradicts its reply or transaction
)

// A Problem is evidence that a history is not strictly serializable.
type Problem struct {
	Anomaly Anomaly `json:"anomaly"`
	Text    string  `json:"text"`
	Txns    []Txn   `json:"transactions"` // operations on unrelated keys are omitted
	// Edges describes a cycle. Edges[i] explains why Txns[i] must precede the next transaction.
	Edges []string `json:"edges,omitempty"`
}

// String returns a multiline description of the problem and its transactions.
func (p Problem) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n", p.Anomaly, p.Text)
	for i := range p.Txns {
		fmt.Fprintf(&b, "  T%d  %v\n", i+1, &p.Txns[i])
	}
	for i, edge := range p.Edges {
		fmt.Fprintf(&b, "  T%d before T%d: %s\n", i+1, (i+1)%len(p.Edges)+1, edge)
	}
	return b.String()
}
