package coordinator

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

func TestDecide_CommitsEveryBatchThatMayHaveBeenAcknowledged(t *testing.T) {
	id := txn.ID{Epoch: 2, Counter: 7}
	later := txn.ID{Epoch: 2, Counter: 8}
	prepared := &txn.Answer{Pending: id}
	finished := &txn.Answer{Pending: later, Shared: []txn.ID{id}}
	unprepared := &txn.Answer{Shared: []txn.ID{{Epoch: 2, Counter: 6}, later}}
	for _, c := range []struct {
		name    string
		answers []*txn.Answer
		want    outcome
	}{
		{"all have voted yes", []*txn.Answer{prepared, prepared}, committed},
		{"one has finished it and gone on", []*txn.Answer{prepared, finished, nil}, committed},
		{"one has not voted yes", []*txn.Answer{prepared, nil, unprepared}, aborted},
		{"one is silent", []*txn.Answer{prepared, nil}, undecided},
	} {
		if got := decide(id, c.answers); got != c.want {
			t.Errorf("%s: the outcome is %d, want %d", c.name, got, c.want)
		}
	}
}
