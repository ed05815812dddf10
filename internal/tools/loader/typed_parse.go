package loader

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// jsonType is the name that typeNamed gives to the type of a JSON document.
const jsonType = "json"

// typeNamed returns the type that a member of a record names, in lowercase, or "" if it is missing.
func typeNamed(member json.RawMessage) string {
	if member == nil {
		return ""
	}
	name := string(jsonBytes(member))
	if strings.EqualFold(name, rdb.JSONType) {
		return jsonType
	}
	return strings.ToLower(name)
}

// collectionParsers holds the parser for the readable form of each kind of collection.
var collectionParsers = map[string]func(json.RawMessage) (rdb.Value, error){
	"hash": parseHash, "list": parseList, "set": parseSet, "zset": parseSorted, "stream": parseStream,
}

// typedPayload is the inverse of typedJSON. It converts the readable form of a value to a DUMP
// payload. It also accepts numbers as elements, and RIOT's forms of sorted sets and streams.
func typedPayload(kind string, readable json.RawMessage) ([]byte, error) {
	if kind == jsonType {
		var document bytes.Buffer
		if err := json.Compact(&document, readable); err != nil {
			return nil, fmt.Errorf("the value is not a JSON document: %w", err)
		}
		return rdb.Dump(new(rdb.JSON(document.Bytes()))), nil
	}
	parse := collectionParsers[kind]
	if parse == nil {
		return nil, fmt.Errorf("the value_type %.32q is not hash, list, set, zset, stream or json; "+
			"other types need value_base64", kind)
	}
	v, err := parse(readable)
	if err != nil {
		return nil, fmt.Errorf("the value of a %s %w", kind, err)
	}
	if len(v.Elements) == 0 && v.Stream == nil {
		return nil, errors.New("the value has no elements")
	}
	return rdb.Dump(&v), nil
}

// parseHash parses an object. A field whose value is null is left out.
func parseHash(readable json.RawMessage) (rdb.Value, error) {
	v := rdb.Value{Type: rdb.Hash}
	fields := json.NewDecoder(bytes.NewReader(readable)) // a map would lose the order
	if t, err := fields.Token(); err != nil || t != json.Delim('{') {
		return v, errors.New("is not an object")
	}
	for fields.More() {
		field, _ := fields.Token() // the object is valid
		var value json.RawMessage
		_ = fields.Decode(&value)
		if !isNull(value) {
			v.Elements = append(v.Elements, rdb.Element{Key: []byte(field.(string)), Value: jsonBytes(value)})
		}
	}
	v.Elements = distinct(v.Elements)
	return v, nil
}

func parseList(readable json.RawMessage) (rdb.Value, error) {
	v := rdb.Value{Type: rdb.List}
	var items []json.RawMessage
	if json.Unmarshal(readable, &items) != nil {
		return v, errors.New("is not an array")
	}
	v.Elements = make([]rdb.Element, len(items))
	for i, item := range items {
		if isNull(item) {
			return v, errors.New("contains null")
		}
		v.Elements[i].Value = jsonBytes(item)
	}
	return v, nil
}

func parseSet(readable json.RawMessage) (rdb.Value, error) {
	v, err := parseList(readable)
	for i, e := range v.Elements {
		v.Elements[i] = rdb.Element{Key: e.Value}
	}
	return rdb.Value{Type: rdb.Set, Elements: distinct(v.Elements)}, err
}

// parseSorted parses [["a",1.5]] or [{"value":"a","score":1.5}].
func parseSorted(readable json.RawMessage) (rdb.Value, error) {
	v := rdb.Value{Type: rdb.Sorted}
	errForm := errors.New("is not an array of pairs of a member and its score")
	var pairs [][]json.RawMessage
	if json.Unmarshal(readable, &pairs) != nil {
		var objects []struct{ Value, Score json.RawMessage }
		if json.Unmarshal(readable, &objects) != nil {
			return v, errForm
		}
		pairs = nil
		for _, o := range objects {
			pairs = append(pairs, []json.RawMessage{o.Value, o.Score})
		}
	}
	for _, pair := range pairs {
		if len(pair) != 2 || isNull(pair[0]) || isNull(pair[1]) {
			return v, errForm
		}
		score, err := strconv.ParseFloat(string(jsonBytes(pair[1])), 64)
		if err != nil || math.IsNaN(score) {
			return v, fmt.Errorf("has %.32s, which is not a score", pair[1])
		}
		v.Elements = append(v.Elements, rdb.Element{Key: jsonBytes(pair[0]), Score: score})
	}
	v.Elements = distinct(v.Elements)
	return v, nil
}

// parseStream parses [{"id":"1-0","body":{"field":"value"}}].
func parseStream(readable json.RawMessage) (rdb.Value, error) {
	s := &rdb.Stream{}
	v := rdb.Value{Type: rdb.StreamType, Stream: s}
	var messages []struct {
		ID   string
		Body json.RawMessage
	}
	if json.Unmarshal(readable, &messages) != nil || messages == nil {
		return v, errors.New("is not an array of objects with an id and a body")
	}
	for _, m := range messages {
		id, err := parseStreamID([]byte(m.ID))
		if err != nil || cmp.Or(cmp.Compare(id.Ms, s.Last.Ms), cmp.Compare(id.Seq, s.Last.Seq)) <= 0 {
			return v, fmt.Errorf("has the ID %.48q, which is invalid or out of order", m.ID)
		}
		body, err := parseHash(m.Body)
		if err != nil || len(body.Elements) == 0 {
			return v, fmt.Errorf("has no fields in the entry %s", id)
		}
		entry := rdb.StreamEntry{ID: id}
		for _, e := range body.Elements {
			entry.Fields = append(entry.Fields, e.Key, e.Value)
		}
		s.Entries = append(s.Entries, entry)
		s.First = s.Entries[0].ID
		s.Last = id
		s.Added++
	}
	return v, nil
}

// distinct merges the elements that have the same key. As with HSET and ZADD, the last one wins.
func distinct(elements []rdb.Element) []rdb.Element {
	positions := map[string]int{}
	kept := elements[:0]
	for _, e := range elements {
		if i, repeated := positions[string(e.Key)]; repeated {
			kept[i] = e
		} else {
			positions[string(e.Key)] = len(kept)
			kept = append(kept, e)
		}
	}
	return kept
}
