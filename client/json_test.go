//go:build integration || long

package client_test

import (
	"encoding/json"
	"testing"

	. "github.com/prakashpandey/vegadb/client"
)

// This test calls the JSON methods on a real node, both directly and in transactions. s.record
// stores each call's results as text, and s.want at the end compares them, in order, with the
// expected texts. A call that returns only a nil error is recorded as "<nil>", a value and a nil
// error as "2 <nil>" (without the space if the value is a string), and a failure as the text of its
// Err variable.
//
// The ID 9007199254740993 is 2^53+1, which would be rounded if it passed through a float64. The
// second transaction contains an invalid path, so its Delete must not be applied.
func TestJSON_MethodsRunTheirCommands(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	s := new(transcript)
	j := c.JSON("order")
	var id int64
	var counts []int
	var text json.RawMessage
	s.record(j.Get(ctx, "$", &text))
	s.record(j.Set(ctx, "$", json.RawMessage(`{"id":9007199254740993,"items":[{"n":1}]}`)))
	// These three calls fail because the parent does not exist, the path does not start with $, and
	// a function cannot be encoded as JSON.
	s.record(j.Set(ctx, "$.no.such", 1))
	s.record(j.Set(ctx, "id", 1))
	s.record(j.Set(ctx, "$.id", func() {}))
	// Append affects only arrays, and Increment only numbers. In each pair of calls, the second
	// path matches no value of the right type, which is reported as not found.
	s.record(j.Append(ctx, "$.*", map[string]int{"n": 5}))
	s.record(j.Append(ctx, "$.id", 1))
	s.record(j.Increment(ctx, "$..n", 2))
	s.record(j.Increment(ctx, "$.items", 2))
	s.record(j.Merge(ctx, "$", map[string]any{"note": "<b>"}))
	s.record(j.Get(ctx, "$.none", &id))
	// The two items started with n = 1 and n = 5, and both were incremented by 2, so counts must be
	// [3 7].
	err := j.GetAll(ctx, "$..n", &counts)
	s.record(counts, err)
	s.record(j.Delete(ctx, "$.items[*]"))
	s.record(c.Transact(ctx, func(tx *Txn) error {
		err := tx.JSON("order").Get(ctx, "$.id", &id)
		tx.JSON("order").Append("$.items", id)
		tx.JSON("order").Increment("$.id", 1)
		return err
	}))
	s.record(c.Transact(ctx, func(tx *Txn) error {
		tx.JSON("order").Delete("$")
		tx.JSON("order").Set("id", 1)
		return nil
	}))
	err = j.Get(ctx, "$", &text)
	s.record(string(text), err)
	missing := ErrNotFound.Error()
	invalid := ErrInvalidArgument.Error()
	s.want(t, missing, "<nil>", missing, invalid, invalid, "2 <nil>", missing, "3<nil>", missing, "<nil>",
		missing, "[3 7] <nil>", "2 <nil>", "<nil>", invalid,
		`{"id":9007199254740994,"items":[9007199254740993],"note":"<b>"}<nil>`)
}
