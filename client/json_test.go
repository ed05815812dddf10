//go:build integration || long

package client_test

import (
	"encoding/json"
	"testing"

	. "github.com/prakashpandey/vegadb/client"
)

func TestJSON_MethodsRunTheirCommands(t *testing.T) {
	c := openReal(t)
	ctx := t.Context()
	s := new(steps)
	j := c.JSON("order")
	var id int64
	var counts []int
	var text json.RawMessage
	s.say(j.Get(ctx, "$", &text))
	s.say(j.Set(ctx, "$", json.RawMessage(`{"id":9007199254740993,"items":[{"n":1}]}`)))
	s.say(j.Set(ctx, "$.no.such", 1))
	s.say(j.Set(ctx, "id", 1))
	s.say(j.Set(ctx, "$.id", func() {}))
	s.say(j.Append(ctx, "$.*", map[string]int{"n": 5}))
	s.say(j.Append(ctx, "$.id", 1))
	s.say(j.Increment(ctx, "$..n", 2))
	s.say(j.Increment(ctx, "$.items", 2))
	s.say(j.Merge(ctx, "$", map[string]any{"note": "<b>"}))
	s.say(j.Get(ctx, "$.none", &id))
	err := j.GetAll(ctx, "$..n", &counts)
	s.say(counts, err)
	s.say(j.Delete(ctx, "$.items[*]"))
	s.say(c.Transact(ctx, func(tx *Txn) error {
		err := tx.JSON("order").Get(ctx, "$.id", &id)
		tx.JSON("order").Append("$.items", id)
		tx.JSON("order").Increment("$.id", 1)
		return err
	}))
	s.say(c.Transact(ctx, func(tx *Txn) error {
		tx.JSON("order").Delete("$")
		tx.JSON("order").Set("id", 1)
		return nil
	}))
	err = j.Get(ctx, "$", &text)
	s.say(string(text), err)
	missing := ErrNotFound.Error()
	invalid := ErrInvalidArgument.Error()
	s.want(t, missing, "<nil>", missing, invalid, invalid, "2 <nil>", missing, "3<nil>", missing, "<nil>",
		missing, "[3 7] <nil>", "2 <nil>", "<nil>", invalid,
		`{"id":9007199254740994,"items":[9007199254740993],"note":"<b>"}<nil>`)
}
