package remote

import (
	"context"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// The keys of a partition without a usable replica on this node come from its leader.

const (
	// smallBytes limits the values in an answer to Prefetch or Copy.
	smallBytes = 256 << 10
	// maxValueBytes limits the memory of a value that is sent to the coordinator, or to another partition.
	maxValueBytes = 128 << 20
)

// The states of a key in an answer.
const (
	keyAbsent = iota
	keyWithValue
	keyWithoutValue // the value would exceed the size of the answer
)

// fetchedValue is a key as its leader has it. It may have expired.
type fetchedValue struct {
	exists   bool
	version  uint64
	expireAt int64
	kind     uint8
	bytes    int // the memory of the value
	// parts has the value in the pieces of the store, so that a copy has the same order of elements as the
	// original. It is nil if the value was too large for the answer.
	parts []store.Entry
}

// complete reports whether the key is absent, or its value has come with it.
func (v *fetchedValue) complete() bool { return !v.exists || v.parts != nil }

// load puts the value into a table that lacks the key. If the value is not complete, load puts a placeholder
// there, which is an empty string.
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

// Prefetch gets the small values of keys in one round trip, unless this node has a usable replica of them. keys
// is indexed by partition.
func (v *View) Prefetch(keys map[int][]string) {
	wanted := map[int][]string{}
	for partition := range keys {
		if local, err := v.Open(v.client.data.Partitions[partition]); !local && err == nil {
			wanted[partition] = slices.Compact(slices.Sorted(slices.Values(keys[partition])))
		}
	}
	_ = v.fetch(wanted, smallBytes, 0) // Copy meets the same error
}

// fetchSmall returns a key of a partition for which Open has returned false. A large value is not complete.
func (v *View) fetchSmall(partition int, key string) (*fetchedValue, error) {
	defer delete(v.fetched, key)
	if value := v.fetched[key]; value != nil && (value.complete() || value.bytes > smallBytes) {
		return value, nil
	}
	err := v.fetch(map[int][]string{partition: {key}}, smallBytes, 0)
	return v.fetched[key], err
}

// fetchLarge returns the complete value of a key as its leader has it, without the writes of the attempt. The
// error may be ErrChanged.
func (v *View) fetchLarge(d *remoteKey) (*fetchedValue, error) {
	defer delete(v.fetched, d.key)
	if d.bytes > maxValueBytes {
		return nil, ErrValueTooLarge
	}
	err := v.fetch(map[int][]string{d.partition: {d.key}}, maxValueBytes, d.bytes)
	switch value := v.fetched[d.key]; {
	case err != nil:
		return nil, err
	case !value.exists || value.version != d.version:
		return nil, ErrChanged
	case !value.complete():
		return nil, ErrValueTooLarge
	default:
		return value, nil
	}
}

// fetch adds keys to v.fetched. Each answer has at most mostBytes of values. The timeout is extended by the time
// that the transfer of expectedBytes takes.
func (v *View) fetch(keys map[int][]string, mostBytes, expectedBytes int) error {
	requests := map[int]exchange.Writer{}
	for partition, names := range keys {
		var out exchange.Writer
		out.Int(mostBytes)
		for _, key := range names {
			out.String(key)
		}
		requests[partition] = out
	}
	timeout := v.timeout + exchange.TravelTime(expectedBytes)
	return v.ask(exchange.Fetch, requests, timeout, func(partition int, in *exchange.Reader) {
		v.stateOf(partition).noteRead(in.Number())
		for _, key := range keys[partition] {
			v.fetched[key] = readValue(in)
		}
	})
}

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

// fetch answers View.fetch at the leader.
func (s *Service) fetch(ctx context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer) error {
	maxBytes := int64(min(in.Int(), maxValueBytes))
	var keys [][]byte
	for in.More() {
		keys = append(keys, in.Bytes())
	}
	out.Number(p.Complete()) // before the wait, so that no batch that is pending at this index is missed
	err := awaitFinish(ctx, p, func(l *partition.Locks) bool { return slices.ContainsFunc(keys, l.Writes) })
	if err != nil {
		return err
	}
	for _, key := range keys {
		appendKey(out, p.Table, key, &maxBytes)
	}
	return nil
}

// appendKey appends what readValue reads, and subtracts the size of the value from maxBytes.
func appendKey(out *exchange.Writer, t *store.Table, key []byte, maxBytes *int64) {
	if large := appendValue(out, t, key, maxBytes); large != nil {
		appendParts(out, large)
	}
}

// appendValue is the part of appendKey that needs the key's stripe. For a large collection, it returns
// the value instead of its parts, because reading those must not block the stripe.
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
	// t may be a job's table of copies, whose long strings must be loaded first. If the memory for that is
	// refused, the job fails as a whole, so there is no error to handle here.
	e.Load()
	appendPart(out, store.Whole, e.Value)
	out.Bool(false)
	return nil
}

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
