package client

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A JSON is a handle for a JSON document stored under one key. Parts of the document can be read
// and modified individually.
//
//	err := c.JSON("user:1").Set(ctx, "$", User{Name: "Ann"})
//	var name string
//	err = c.JSON("user:1").Get(ctx, "$.name", &name)
//
// Paths use JSONPath syntax and must begin with "$". For example, $ selects the whole document,
// $.tags[0] selects a single value, and $..name selects any number of values. A write modifies
// every value that its path selects.
//
// Values are converted with package [encoding/json]. To read or write JSON text directly, use
// [json.RawMessage]. The Redis JSON commands that have no method here are available through
// [Client.Do].
//
// The handle holds no data or connection state, so it can be created wherever it is needed.
type JSON struct{ JSONReader }

// JSONReader provides the read-only methods of [JSON] and [TxnJSON].
type JSONReader struct{ collection }

// JSON returns a handle for the document stored under key. It does not contact the server, and the
// key does not have to exist. The options apply as described for [Client.Hash].
func (c *Client) JSON(key string, opts ...Option) JSON {
	return JSON{JSONReader{c.collection(key, opts)}}
}

// Get decodes the first value selected by path into the value that dst points to, using
// [json.Unmarshal]. It returns [ErrNotFound] if the key does not exist or the path selects nothing.
func (j JSONReader) Get(ctx context.Context, path string, dst any) error {
	var all []json.RawMessage
	if err := j.GetAll(ctx, path, &all); err != nil {
		return err
	}
	if len(all) == 0 {
		return &Error{Op: "JSON.GET", Key: j.c.userKey(j.key), Status: Status(wire.NotFound)}
	}
	return json.Unmarshal(all[0], dst)
}

// GetAll decodes all values selected by path into the slice that dst points to. It returns
// [ErrNotFound] if the key does not exist.
func (j JSONReader) GetAll(ctx context.Context, path string, dst any) error {
	args, err := j.request("JSON.GET", path)
	if err != nil {
		return err
	}
	text, err := read(ctx, j.collection, asText, args...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), dst)
}

// request builds the arguments of the named command, encoding each value as JSON.
func (j JSONReader) request(name, path string, values ...any) ([]string, error) {
	// The server would interpret any other path in the legacy syntax, whose replies have a
	// different form.
	if path != "$" && !strings.HasPrefix(path, "$.") && !strings.HasPrefix(path, "$[") {
		return nil, invalidArgument(name, j.c.userKey(j.key), "the path must be $ or begin with $. or $[")
	}
	args := []string{name, j.key, path}
	for _, value := range values {
		text, err := json.Marshal(value)
		if err != nil {
			return nil, invalidArgument(name, j.c.userKey(j.key), err.Error())
		}
		args = append(args, string(text))
	}
	return args, nil
}

// writeJSON executes the named JSON command and decodes its reply with parse.
func writeJSON[T any](
	ctx context.Context, j JSON, parse func(*reply) T, name, path string, values ...any,
) (zero T, err error) {
	args, err := j.request(name, path, values...)
	if err != nil {
		return zero, err
	}
	return write(ctx, j.collection, parse, args...)
}

// Set replaces the values selected by path, or adds a member if the path names a new member of an
// existing object. Setting the path "$" creates the key if necessary. Set returns [ErrNotFound] if
// the parent object does not exist.
func (j JSON) Set(ctx context.Context, path string, value any) error {
	return noResult(writeJSON(ctx, j, asStored, "JSON.SET", path, value))
}

// Merge applies patch to the values selected by path as a JSON Merge Patch (RFC 7396). Unlike
// [JSON.Set], it merges objects instead of replacing them, and a null in the patch removes the
// corresponding member. Merge returns [ErrNotFound] if the parent object does not exist.
func (j JSON) Merge(ctx context.Context, path string, patch any) error {
	return noResult(writeJSON(ctx, j, asStored, "JSON.MERGE", path, patch))
}

// Delete removes the values selected by path and returns the number removed. Deleting the path "$",
// or the document's last member or element, deletes the key.
func (j JSON) Delete(ctx context.Context, path string) (int64, error) {
	return writeJSON(ctx, j, asInt, "JSON.DEL", path)
}

// Increment adds delta to every number selected by path and returns the new value of the first one.
// It returns [ErrNotFound] if the path selects no number.
func (j JSON) Increment(ctx context.Context, path string, delta int64) (json.Number, error) {
	return writeJSON(ctx, j, asFirstSum, "JSON.NUMINCRBY", path, delta)
}

// Append appends value to every array selected by path and returns the new length of the first one.
// It returns [ErrNotFound] if the path selects no array.
func (j JSON) Append(ctx context.Context, path string, value any) (int64, error) {
	return writeJSON(ctx, j, asFirstLength, "JSON.ARRAPPEND", path, value)
}

// A TxnJSON is a handle for a JSON document within a transaction. Reads are executed immediately,
// and writes are queued until the transaction commits.
type TxnJSON struct{ JSONReader }

// JSON returns a handle for accessing the document stored under key within the transaction.
func (tx *Txn) JSON(key string) TxnJSON { return TxnJSON{JSONReader{tx.collection(key)}} }

// queueJSON is like writeJSON, but queues the command in a transaction. An invalid path or value
// makes the whole transaction fail.
//
// If the command finds nothing to modify, the transaction must fail too. The server aborts a
// transaction only for an error reply, and the JSON commands report a missing value with a null.
// They do return an error for a path in the legacy syntax, which is the same path without its "$".
// queueJSON uses that syntax in whichever way leaves the command's result unchanged.
func queueJSON[T any](j TxnJSON, parse func(*reply) T, name, path string, values ...any) *Later[T] {
	args, err := j.request(name, path, values...)
	if err != nil {
		j.txn.err = cmp.Or(j.txn.err, err)
		return &Later[T]{err: err}
	}
	legacyPath := cmp.Or(path[1:], ".")
	singular := isSingular(path)
	check := func(args ...string) { queueWrite(j.collection, (*reply).next, args...) }
	switch name {
	case "JSON.NUMINCRBY", "JSON.ARRAPPEND":
		// With a legacy path, the reply describes the last value instead of the first. If they may
		// differ, run a command that selects the same values but leaves them as they are.
		switch {
		case singular:
			args[2] = legacyPath
		case name == "JSON.NUMINCRBY":
			check(name, j.key, legacyPath, "0")
		default:
			check("JSON.ARRTRIM", j.key, legacyPath, "0", "-1")
		}
	case "JSON.SET", "JSON.MERGE":
		// These commands reply with a null in either syntax, but only for a singular path. The value
		// is then still missing afterward.
		if singular && path != "$" {
			defer check("JSON.DEBUG", "MEMORY", j.key, legacyPath)
		}
	}
	return queueWrite(j.collection, parse, args...)
}

// isSingular reports whether path can select at most one value. That is the case unless it contains
// a wildcard, a filter, a list, a slice or "..". The result for an invalid path does not matter,
// except that "$." must not be mistaken for the legacy path ".".
func isSingular(path string) bool {
	var quote byte // the quotation mark that ends the current name, or 0
	inBrackets := false
	for i := 1; i < len(path); i++ {
		switch b := path[i]; {
		case quote != 0 && b == '\\':
			i++
		case quote != 0 && b == quote:
			quote = 0
		case quote != 0:
		case b == '\'', b == '"':
			quote = b
		case b == '[', b == ']':
			inBrackets = b == '['
		case b == '*', b == '?', b == ',', b == ':' && inBrackets, b == '.' && path[i-1] == '.':
			return false
		}
	}
	return path != "$."
}

// Set queues a write that replaces the values selected by path or adds a member to an object, like
// [JSON.Set]. If the parent object does not exist, the transaction fails with [ErrNotFound]. Unless
// the path is "$", detecting this requires permission to run JSON.DEBUG MEMORY on the key.
func (j TxnJSON) Set(path string, value any) { queueJSON(j, asStored, "JSON.SET", path, value) }

// Merge queues a write that applies a JSON Merge Patch, like [JSON.Merge]. It fails in the same way
// as [TxnJSON.Set].
func (j TxnJSON) Merge(path string, patch any) { queueJSON(j, asStored, "JSON.MERGE", path, patch) }

// Delete queues a write that removes the values selected by path. Its result is the number of
// values removed.
func (j TxnJSON) Delete(path string) *Later[int64] { return queueJSON(j, asInt, "JSON.DEL", path) }

// Increment queues a write that adds delta to every number selected by path. Its result is the new
// value of the first number. If the path selects no number, the transaction fails with
// [ErrNotFound].
func (j TxnJSON) Increment(path string, delta int64) *Later[json.Number] {
	return queueJSON(j, asFirstSum, "JSON.NUMINCRBY", path, delta)
}

// Append queues a write that appends value to every array selected by path. Its result is the new
// length of the first array. If the path selects no array, the transaction fails with [ErrNotFound].
// For a path that can select several values, detecting this requires permission to run JSON.ARRTRIM.
func (j TxnJSON) Append(path string, value any) *Later[int64] {
	return queueJSON(j, asFirstLength, "JSON.ARRAPPEND", path, value)
}

// asStored parses a reply that is either OK, or null if the path does not exist.
func asStored(r *reply) (none struct{}) {
	if r.next().Null {
		r.missing()
	}
	return none
}

// asFirstLength parses an array of lengths and returns the first one that is not null. A null
// stands for a selected value that is not an array. The reply for a legacy path is a single length.
func asFirstLength(r *reply) int64 {
	if bytes.HasPrefix(r.rest, []byte(":")) {
		return asInt(r)
	}
	for _, length := range listOf(r, (*reply).next) {
		if !length.Null {
			return length.N
		}
	}
	r.missing()
	return 0
}

// asFirstSum parses JSON text such as [null,3] or 3, and returns the first number in it.
func asFirstSum(r *reply) json.Number {
	for sum := range strings.SplitSeq(strings.Trim(asText(r), "[]"), ",") {
		if sum != "null" && sum != "" {
			return json.Number(sum)
		}
	}
	r.missing()
	return ""
}
