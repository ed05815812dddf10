package remote

import (
	"bytes"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A job gets no copy of a large value of which this node has no replica. Its commands go to the leader instead
// (execute.go), and the table of copies has an empty string as a placeholder.
//
// The value is fetched after all if the commands have cost as much as fetching it would. It is also fetched if
// the leader cannot execute a command: because the command has patterns, uses large values of two partitions, or
// creates a large new value.

// roundTripBytes is the size of a value whose transfer costs about as much as a round trip.
const roundTripBytes = 16 << 10

// slowBytes is the size of a value whose transfer makes a job slow.
const slowBytes = 2 << 20

// Workspace owns the copies of an attempt. Only the goroutine of the View uses it.
type Workspace interface {
	Table() *store.Table
	// BeginSlowStep is called before a wait that must not delay other jobs. An error ends the job's attempt.
	BeginSlowStep() error
	// Replace removes the copy of a key, and calls load, which adds about the given number of bytes to the table.
	Replace(key string, bytes int, load func() error) error
}

// remoteKey is a key whose value has stayed at its leader, and whose copy is a placeholder.
type remoteKey struct {
	key       string
	version   uint64   // at its leader
	writes    [][]byte // the entries with which the attempt has changed the key so far
	partition int
	kind      uint8
	bytes     int // the size of the value
	trips     int
}

// Copy adds a key of a partition for which Open has returned false to the workspace, and returns the
// fields of its Read. version is 0 if the key is absent, or has expired at now. The copy has the version 0.
func (v *View) Copy(partition int, key string, now int64) (version uint64, expireAt int64, err error) {
	value, err := v.fetchSmall(partition, key)
	if err != nil {
		return 0, 0, err
	}
	if !value.exists || command.Expired(value.expireAt, now) {
		return 0, value.expireAt, nil
	}
	if !value.complete() {
		v.remoteKeys[key] = &remoteKey{key: key, version: value.version, partition: partition}
	}
	return value.version, value.expireAt, v.put(key, value, 0)
}

// put replaces the copy of a key with a value that its leader has sent, or with a placeholder.
func (v *View) put(key string, value *fetchedValue, version uint64) error {
	size := len(key)
	if value.complete() {
		size += value.bytes
		delete(v.remoteKeys, key)
	} else {
		v.remoteKeys[key].kind = value.kind
		v.remoteKeys[key].bytes = value.bytes
	}
	return v.workspace.Replace(key, size, func() error { return value.load(v.workspace.Table(), []byte(key), version) })
}

// HasPlaceholders reports whether any copy is only a placeholder.
func (v *View) HasPlaceholders() bool { return len(v.remoteKeys) > 0 }

// ShowKind gives the entry of a placeholder the kind of its value.
func (v *View) ShowKind(e *store.Entry) {
	if d := v.remoteKeys[string(e.Key)]; d != nil {
		e.Kind = d.kind
	}
}

// findCopy returns the entry of a copy, which is empty if the key is absent.
func (v *View) findCopy(key []byte) (e store.Entry) {
	t := v.workspace.Table()
	if h := t.Hash(key); !t.Stripe(h).Find(h, key, &e) {
		return store.Entry{}
	}
	return e
}

// FetchValues replaces the placeholders of keys with copies. The error may be ErrChanged.
func (v *View) FetchValues(keys ...[]byte) error {
	for _, key := range keys {
		d := v.remoteKeys[string(key)]
		if d == nil {
			continue
		}
		if d.bytes > slowBytes {
			if err := v.workspace.BeginSlowStep(); err != nil {
				return err
			}
		}
		value, err := v.fetchLarge(d)
		if err != nil {
			return err
		}
		version := v.findCopy(key).Version
		if err := v.put(d.key, value, version); err != nil {
			return err
		}
		applier := command.NewApplier(v.client.data.Commands)
		for _, entry := range d.writes {
			if err := applier.Apply(v.workspace.Table(), version, entry, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// route says to which leader a command is sent, and with which keys.
type route struct {
	partition  int
	remoteKeys []*remoteKey
	// others are the command's keys that the leader does not have. Their copies are sent with the command.
	others [][]byte
}

// routeOf decides where a command is executed. It returns nil if the command must run on this node. All its keys
// have real copies then.
func (v *View) routeOf(keys [][]byte) (*route, error) {
	var largest *remoteKey
	for _, key := range keys {
		if d := v.remoteKeys[string(key)]; d != nil && (largest == nil || d.bytes > largest.bytes) {
			largest = d
		}
	}
	if largest == nil {
		return nil, nil
	}
	r := &route{partition: largest.partition}
	otherBytes := 0
	seen := map[string]bool{}
	for _, key := range keys {
		switch d := v.remoteKeys[string(key)]; {
		case seen[string(key)]:
		case d != nil && d.partition == r.partition:
			r.remoteKeys = append(r.remoteKeys, d)
		case d != nil:
			r.others = append(r.others, key)
			otherBytes += d.bytes
		default:
			r.others = append(r.others, key)
			own := v.findCopy(key)
			otherBytes += int(own.Bytes())
		}
		seen[string(key)] = true
	}
	largest.trips += 1 + otherBytes/roundTripBytes + len(largest.writes)/256
	if largest.trips*roundTripBytes > largest.bytes && largest.bytes <= maxValueBytes {
		return nil, v.FetchValues(keys...)
	}
	return r, v.FetchValues(r.others...)
}

// Execute lets a leader execute a command if one of its keys has a placeholder, and brings the copies up to date.
// The copies that the command has changed get the given version. If the outcome is nil, nothing was executed, and
// all keys have real copies. The error may be ErrChanged.
func (v *View) Execute(c *Command, keys [][]byte, version uint64) (*Outcome, error) {
	r, err := v.routeOf(keys)
	if r == nil || err != nil {
		return nil, err
	}
	outcome, err := v.send(c, r)
	if err != nil || c.Entry == nil || outcome.Refused {
		return outcome, err
	}
	oneKey := len(r.remoteKeys)+len(r.others) == 1
	repeatable := oneKey || outcome.Steps.Len() > 0 // key by key
	for key, value := range outcome.changed {
		if !value.complete() && (v.remoteKeys[key] == nil || !repeatable) {
			return nil, v.FetchValues(keys...)
		}
	}

	if oneKey {
		r.remoteKeys[0].writes = append(r.remoteKeys[0].writes, bytes.Clone(c.Entry))
	}
	for key, step := range outcome.Steps.All() {
		if d := v.remoteKeys[string(key)]; d != nil && !oneKey {
			command.SetTimestamp(step, c.Now)
			d.writes = append(d.writes, bytes.Clone(step))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(outcome.changed)) {
		if err := v.put(key, outcome.changed[key], version); err != nil {
			return nil, err
		}
	}
	return outcome, nil
}
