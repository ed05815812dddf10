package client

import (
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// JSON is a document under one key, whose parts can be read and changed. It is a value without
// state: create one where you need it.
//
//	err := c.JSON("user:1").Set(ctx, "$", User{Name: "Ann"})
//	var name string
//	err = c.JSON("user:1").Get(ctx, "$.name", &name)
//
// A path is a JSONPath: $ is the whole document, $.tags[0] one value, and $..name any number of
// values. A write changes all of them. Package encoding/json converts the values; use
// json.RawMessage for text. Do has the other JSON commands of Redis.
type JSON struct{ JSONReader }

// JSONReader has the methods of a JSON document that change nothing.
type JSONReader struct{ collection }

// JSON returns the document with this key, which need not exist yet. opts are as for Hash.
func (c *Client) JSON(key string, opts ...Option) JSON {
	return JSON{JSONReader{c.collection(key, opts)}}
}

// Get stores the first value at a path in to, as json.Unmarshal does. It returns ErrNotFound if
// there is no such key or value.
func (j JSONReader) Get(ctx context.Context, path string, to any) error {
	var all []json.RawMessage
	if err := j.GetAll(ctx, path, &all); err != nil {
		return err
	}
	if len(all) == 0 {
		return &Error{Op: "JSON.GET", Key: j.key, Status: Status(wire.NotFound)}
	}
	return json.Unmarshal(all[0], to)
}

// GetAll stores all values at a path in to, which points to a slice. It returns ErrNotFound if
// there is no such key.
func (j JSONReader) GetAll(ctx context.Context, path string, to any) error {
	args, err := j.request("JSON.GET", path)
	if err != nil {
		return err
	}
	text, err := read(ctx, j.collection, asText, args...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), to)
}

// request returns the arguments of a command, with the values as JSON text.
func (j JSONReader) request(name, path string, values ...any) ([]string, error) {
	// The server would take any other for a path in the old syntax, which has other replies.
	if path != "$" && !strings.HasPrefix(path, "$.") && !strings.HasPrefix(path, "$[") {
		return nil, invalidArgument(name, j.key, "a path is $, or begins with $. or $[")
	}
	args := []string{name, j.key, path}
	for _, value := range values {
		text, err := json.Marshal(value)
		if err != nil {
			return nil, invalidArgument(name, j.key, err.Error())
		}
		args = append(args, string(text))
	}
	return args, nil
}

func writeJSON[T any](
	ctx context.Context, j JSON, as func(*reply) T, name, path string, values ...any,
) (none T, err error) {
	args, err := j.request(name, path, values...)
	if err != nil {
		return none, err
	}
	return write(ctx, j.collection, as, args...)
}

// Set replaces the values at a path, or adds a member to an object. The path $ creates the key. Set
// returns ErrNotFound if the document has no such object.
func (j JSON) Set(ctx context.Context, path string, value any) error {
	return noResult(writeJSON(ctx, j, asStored, "JSON.SET", path, value))
}

// Merge is Set with a JSON Merge Patch (RFC 7396): objects are merged, and null removes a member.
func (j JSON) Merge(ctx context.Context, path string, patch any) error {
	return noResult(writeJSON(ctx, j, asStored, "JSON.MERGE", path, patch))
}

// Delete removes the values at a path, and returns their number. The path $ removes the key,
// and so does removing the last member or element of the document.
func (j JSON) Delete(ctx context.Context, path string) (int64, error) {
	return writeJSON(ctx, j, asInt, "JSON.DEL", path)
}

// Increment adds delta to the numbers at a path, and returns the first sum, or ErrNotFound.
func (j JSON) Increment(ctx context.Context, path string, delta int64) (json.Number, error) {
	return writeJSON(ctx, j, asFirstSum, "JSON.NUMINCRBY", path, delta)
}

// Append adds a value to the end of the arrays at a path. It returns the length of the first one, or
// ErrNotFound.
func (j JSON) Append(ctx context.Context, path string, value any) (int64, error) {
	return writeJSON(ctx, j, asFirstLength, "JSON.ARRAPPEND", path, value)
}

// TxnJSON is a JSON document in a transaction.
type TxnJSON struct{ JSONReader }

// JSON returns the document with this key.
func (tx *Txn) JSON(key string) TxnJSON { return TxnJSON{JSONReader{tx.collection(key)}} }

func queueJSON[T any](j TxnJSON, as func(*reply) T, name, path string, values ...any) *Later[T] {
	args, err := j.request(name, path, values...)
	j.txn.err = cmp.Or(j.txn.err, err)
	return queueWrite(j.collection, as, args...)
}

// Set replaces the values at a path, or adds a member to an object.
func (j TxnJSON) Set(path string, value any) { queueJSON(j, asStored, "JSON.SET", path, value) }

// Merge applies a JSON Merge Patch.
func (j TxnJSON) Merge(path string, patch any) { queueJSON(j, asStored, "JSON.MERGE", path, patch) }

// Delete removes the values at a path. The result is their number.
func (j TxnJSON) Delete(path string) *Later[int64] { return queueJSON(j, asInt, "JSON.DEL", path) }

// Increment adds delta to the numbers at a path. The result is the first sum.
func (j TxnJSON) Increment(path string, delta int64) *Later[json.Number] {
	return queueJSON(j, asFirstSum, "JSON.NUMINCRBY", path, delta)
}

// Append adds a value to the end of the arrays at a path. The result is the length of the first one.
func (j TxnJSON) Append(path string, value any) *Later[int64] {
	return queueJSON(j, asFirstLength, "JSON.ARRAPPEND", path, value)
}

// asStored reads OK, or null for a path that leads nowhere.
func asStored(r *reply) (none struct{}) {
	if r.next().Null {
		r.missing()
	}
	return none
}

// asFirstLength reads an array of lengths, with null for the values that have none.
func asFirstLength(r *reply) int64 {
	for _, length := range listOf(r, (*reply).next) {
		if !length.Null {
			return length.N
		}
	}
	r.missing()
	return 0
}

// asFirstSum reads JSON text such as [null,3].
func asFirstSum(r *reply) json.Number {
	for sum := range strings.SplitSeq(strings.Trim(asText(r), "[]"), ",") {
		if sum != "null" && sum != "" {
			return json.Number(sum)
		}
	}
	r.missing()
	return ""
}
