package remote

import (
	"context"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file fetches keys from a partition's leader, which is necessary when a script or transaction
// needs a key of which this node has no usable replica. The View sends the request, and the
// leader's Service handles it. A reply normally includes only small values. For a large value it
// contains just the metadata, and fetchLarge transfers the value later if that turns out to be
// necessary.

const (
	// smallBytes limits the total size of the values in a reply to Prefetch or Copy.
	smallBytes = 256 << 10
	// maxValueBytes is the maximum in-memory size of a value that is fetched from another node or
	// moved to another partition.
	maxValueBytes = 128 << 20
)

// These constants encode the state of a key in a reply.
const (
	keyAbsent = iota
	keyWithValue
	keyWithoutValue // the value did not fit in the reply
)

// fetchedValue is the state of a key on its leader. The key may have expired.
type fetchedValue struct {
	exists   bool
	version  uint64
	expireAt int64
	kind     uint8
	bytes    int // in-memory size of the value
	// parts holds the value in the store's internal representation, so that a copy orders its
	// elements in the same way as the original. It is nil if the value did not fit in the reply.
	parts []store.Entry
}

// complete reports whether there is nothing left to fetch: either the key is absent or its value
// was included.
func (v *fetchedValue) complete() bool { return !v.exists || v.parts != nil }

// load inserts the value into t, which must not already contain the key. If the value is
// incomplete, load inserts an empty string as a placeholder.
func (v *fetchedValue) load(t *store.Table, key []byte, version uint64) error {
	if !v.complete() {
		return t.Load(&store.Entry{Key: key, Version: version, ExpireAt: v.expireAt})
	}
	for _, e := range v.parts {
		e = store.Entry{Key: key, Value: e.Value, Part: e.Part, Kind: v.kind, Version: version, ExpireAt: v.expireAt}
		if err := t.Load(&e); err != nil {
			return err
		}
	}
	return nil
}

// Prefetch fetches the small values among keys in a single round trip. keys is indexed by partition
// number. Partitions with a usable local replica are skipped.
func (v *View) Prefetch(keys map[int][]string) {
	toFetch := map[int][]string{}
	for partition := range keys {
		if local, err := v.Open(v.client.data.Partitions[partition]); !local && err == nil {
			toFetch[partition] = slices.Compact(slices.Sorted(slices.Values(keys[partition])))
		}
	}
	_ = v.fetch(toFetch, smallBytes, 0) // Copy will report the same error
}

// fetchSmall returns a key from a partition for which Open returned false, using the result of
// Prefetch if possible. If the value is large, the result is incomplete.
func (v *View) fetchSmall(partition int, key string) (*fetchedValue, error) {
	defer delete(v.fetched, key)
	// Prefetch may have omitted a small value because other values filled the reply. Only in that
	// case is it worth fetching the key again.
	if value := v.fetched[key]; value != nil && (value.complete() || value.bytes > smallBytes) {
		return value, nil
	}
	err := v.fetch(map[int][]string{partition: {key}}, smallBytes, 0)
	return v.fetched[key], err
}

// fetchLarge returns the complete value of a key as stored on its leader, without the attempt's
// writes. It returns ErrChanged if the key has been modified since the attempt first read it.
func (v *View) fetchLarge(rk *remoteKey) (*fetchedValue, error) {
	defer delete(v.fetched, rk.key)
	if rk.bytes > maxValueBytes {
		return nil, ErrValueTooLarge
	}
	err := v.fetch(map[int][]string{rk.partition: {rk.key}}, maxValueBytes, rk.bytes)
	switch value := v.fetched[rk.key]; {
	case err != nil:
		return nil, err
	case !value.exists || value.version != rk.version:
		return nil, ErrChanged
	case !value.complete():
		return nil, ErrValueTooLarge
	default:
		return value, nil
	}
}

// fetch requests keys from their leaders and stores them in v.fetched. Each reply contains at most
// maxBytes of values. The timeout is extended by the time needed to transfer expectedBytes.
func (v *View) fetch(keys map[int][]string, maxBytes, expectedBytes int) error {
	requests := map[int]exchange.Writer{}
	for partition, names := range keys {
		var out exchange.Writer
		out.Int(maxBytes)
		for _, key := range names {
			out.String(key)
		}
		requests[partition] = out
	}
	timeout := v.timeout + exchange.TravelTime(expectedBytes)
	return v.callLeaders(exchange.Fetch, requests, timeout, func(partition int, in *exchange.Reader) {
		v.stateOf(partition).recordRead(in.Number())
		for _, key := range keys[partition] {
			v.fetched[key] = readValue(in)
		}
	})
}

// readValue decodes a key's state and value, as encoded by appendKey.
func readValue(in *exchange.Reader) *fetchedValue {
	value := new(fetchedValue)
	state := in.Number()
	if state == keyAbsent {
		return value
	}
	value.exists = true
	value.version = in.Number()
	value.expireAt = int64(in.Number())
	value.kind = uint8(in.Number())
	value.bytes = int(min(in.Number(), math.MaxInt32))
	for state == keyWithValue && in.Bool() {
		value.parts = append(value.parts, store.Entry{Part: uint8(in.Number()), Value: in.Bytes()})
	}
	return value
}

// fetch handles the Fetch request sent by View.fetch.
func (s *Service) fetch(ctx context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer) error {
	maxBytes := int64(min(in.Int(), maxValueBytes))
	var keys [][]byte
	for in.More() {
		keys = append(keys, in.Bytes())
	}
	// Read the index before waiting, so that the wait covers any transaction that was prepared at
	// this index.
	out.Number(p.Complete())
	err := awaitFinish(ctx, p, func(l *partition.Locks) bool { return slices.ContainsFunc(keys, l.Writes) })
	if err != nil {
		return err
	}
	for _, key := range keys {
		appendKey(out, p.Table, key, &maxBytes)
	}
	return nil
}

// appendKey encodes a key's state and value in the format that readValue decodes. It subtracts the
// size of the value from *maxBytes, and omits the value if it does not fit.
func appendKey(out *exchange.Writer, t *store.Table, key []byte, maxBytes *int64) {
	if large := appendValue(out, t, key, maxBytes); large != nil {
		appendParts(out, large)
	}
}

// appendValue is the part of appendKey that runs with the key's stripe locked. Encoding a large
// collection would hold the lock for too long, so in that case it returns a detached value for the
// caller to encode.
func appendValue(out *exchange.Writer, t *store.Table, key []byte, maxBytes *int64) (large *store.DetachedValue) {
	var e store.Entry
	stripe, h := t.LockKey(key)
	defer stripe.Unlock()
	if !stripe.Find(h, key, &e) {
		out.Int(keyAbsent)
		return nil
	}
	state := keyWithValue
	if e.Bytes() > *maxBytes {
		state = keyWithoutValue
	}
	out.Int(state)
	out.Number(e.Version)
	out.Number(uint64(e.ExpireAt))
	out.Int(int(e.Kind))
	out.Number(uint64(e.Bytes()))
	if state == keyWithoutValue {
		return nil
	}
	*maxBytes -= e.Bytes()
	if e.Large() {
		return store.DetachValue(&e)
	}
	// t may be a job's table of copies, in which long strings are loaded on demand. If the memory
	// for loading is denied, the whole job fails, so there is no error to handle here.
	e.Load()
	appendPart(out, store.Whole, e.Value)
	out.Bool(false)
	return nil
}

// appendParts encodes all parts of a large collection and closes it. Each part is preceded by true,
// and the list ends with false.
func appendParts(out *exchange.Writer, large *store.DetachedValue) {
	defer large.Close()
	view := large.NewView()
	defer view.Close()
	for parts := view.Next(nil); len(parts) > 0; parts = view.Next(parts) {
		for _, e := range parts {
			appendPart(out, e.Part, e.Value)
		}
	}
	out.Bool(false)
}

func appendPart(out *exchange.Writer, part uint8, value []byte) {
	out.Bool(true)
	out.Int(int(part))
	out.Bytes(value)
}
