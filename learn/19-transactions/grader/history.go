package grader

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/internal/tools/listappend"
	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
)

// This file defines the transactions that the plans run, and checks that their history is strictly
// serializable.

// listRequest returns a transaction that appends its ID to the keys in written and only reads the
// keys in read. Each letter in the two strings is a key. Every value is thus a list of its writers,
// which reveals the order in which they committed.
func listRequest(id int, written, read string) Request {
	compute := func(values map[string]string) map[string]string {
		if written == "" {
			return nil
		}
		writes := map[string]string{}
		for key := range strings.SplitSeq(written, "") {
			writes[key] = appendID(values[key], id)
		}
		return writes
	}
	var parts []string
	if read != "" {
		parts = append(parts, "read "+strings.Join(strings.Split(read, ""), " "))
	}
	if written != "" {
		parts = append(parts, fmt.Sprintf("append %d to %s", id, strings.Join(strings.Split(written, ""), " ")))
	}
	return Request{
		Transaction: txn.Transaction{ID: id, Keys: strings.Split(written+read, ""), Compute: compute},
		Text:        fmt.Sprintf("T%d: %s", id, strings.Join(parts, ", and ")),
		onLists:     true,
	}
}

// setRequest returns a transaction that overwrites a key. Unlike an append, it can write an empty
// value or restore one of the key's earlier values.
func setRequest(id int, key, value string) Request {
	compute := func(map[string]string) map[string]string { return map[string]string{key: value} }
	return Request{
		Transaction: txn.Transaction{ID: id, Keys: []string{key}, Compute: compute},
		Text:        fmt.Sprintf("T%d: set %s to %q", id, key, value),
	}
}

func appendID(list string, id int) string { return strings.TrimSpace(fmt.Sprint(list, " ", id)) }

// readOf converts a key's value, a space-separated list of transaction IDs, to a read operation for
// the checker.
func readOf(key, list string) listappend.Op {
	op := listappend.Op{Key: key}
	for _, field := range strings.Fields(list) {
		// If field is not a number, id is 0, which the checker reports as a value that nobody
		// wrote.
		id, _ := strconv.Atoi(field)
		op.List = append(op.List, id)
	}
	return op
}

// checkHistory passes the history to the same checker that tests VegaDB itself. The other rules
// already imply serializability, so this is an independent check of both the protocol and the
// grader.
func (j *Judge) checkHistory() {
	// The checker understands only transactions that append to lists.
	notOnLists := func(w *watchedCoordinator) bool { return !w.request.onLists }
	if len(j.attempts) == 0 || slices.ContainsFunc(j.attempts, notOnLists) {
		return
	}
	var txns []listappend.Txn
	for _, w := range j.attempts {
		t := listappend.Txn{
			Client: w.client.node, Form: fmt.Sprint("transaction ", w.id), Call: int64(w.began), Return: int64(w.ended),
			// The array maps Undecided, Committed and Aborted, in that order, to the checker's
			// outcomes.
			Outcome: [...]lincheck.Outcome{lincheck.Unknown, lincheck.OK, lincheck.Failed}[w.reported],
		}
		for _, key := range w.request.Keys {
			t.Ops = append(t.Ops, readOf(key, w.values[key]))
			if _, written := w.writes[key]; written {
				t.Ops = append(t.Ops, listappend.Op{Key: key, Value: w.id})
			}
		}
		txns = append(txns, t)
	}
	// Add a final transaction that reads every key, so that the checker also sees the last writes.
	end := int64(j.world.Now() + 1)
	last := listappend.Txn{Form: "the final values", Call: end, Return: end, Outcome: lincheck.OK}
	for _, key := range keys {
		last.Ops = append(last.Ops, readOf(key, j.items[key].value))
	}
	for _, problem := range listappend.Check(append(txns, last)) {
		j.fail(RuleSerializable, "%v", problem)
	}
}
