package remote

import (
	"bytes"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A job works on private copies of its keys, but copying a large value from another node would be
// expensive. If this node has no replica of such a value, the job's table of copies holds an empty
// string as a placeholder, and commands that use the key are sent to its leader (execute.go).
//
// Once these round trips have cost as much as a transfer would, the value is fetched and replaces
// the placeholder. It is also fetched if the leader cannot execute a command, which is the case if
// the command uses key patterns, uses large values from two partitions, or creates a large new
// value.

// roundTripBytes is the amount of data that costs about as much to transfer as one round trip.
const roundTripBytes = 16 << 10

// roundTripSteps is the amount of work that takes about as long as one round trip.
const roundTripSteps = 4096

// slowBytes is the value size above which a fetch is too slow for other jobs to wait behind it. See
// Workspace.BeginSlowStep.
const slowBytes = 2 << 20

// Workspace owns the private copies of keys that an attempt works on. It is used only by the View's
// goroutine.
type Workspace interface {
	Table() *store.Table
	// BeginSlowStep is called before an operation that takes too long for other jobs to wait behind
	// it. If it returns an error, the job's attempt is aborted.
	BeginSlowStep() error
	// Replace removes the copy of a key and then calls load, which adds approximately the given
	// number of bytes to the table.
	Replace(key string, bytes int, load func() error) error
}

// remoteKey describes a key whose value has been left on its leader. The local copy is a
// placeholder.
type remoteKey struct {
	key       string
	version   uint64   // version on the leader
	writes    [][]byte // the attempt's writes to the key so far, as log entries
	partition int
	kind      uint8
	bytes     int // size of the value
	// trips is the cost so far of leaving the value on its leader, measured in round trips.
	trips int
	work  int64 // steps that the leader needs in order to replay writes
}

// Copy fetches a key from its leader and adds it to the workspace. It is used for partitions for
// which Open returned false. It returns the version and expiry time to record in the key's Read.
// The version is 0 if the key is absent or has expired as of now. The copy itself is stored with
// version 0.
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

// put replaces the copy of a key with the value that its leader sent, or with a placeholder if the
// value was omitted.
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

// HasPlaceholders reports whether any of the copies is a placeholder.
func (v *View) HasPlaceholders() bool { return len(v.remoteKeys) > 0 }

// ShowKind sets e.Kind to the kind of the real value if e is a placeholder.
func (v *View) ShowKind(e *store.Entry) {
	if rk := v.remoteKeys[string(e.Key)]; rk != nil {
		e.Kind = rk.kind
	}
}

// findCopy returns the workspace's entry for key, or the zero Entry if the key is absent.
func (v *View) findCopy(key []byte) (e store.Entry) {
	t := v.workspace.Table()
	if h := t.Hash(key); !t.Stripe(h).Find(h, key, &e) {
		return store.Entry{}
	}
	return e
}

// FetchValues replaces any placeholders among keys with real copies, and reapplies the attempt's
// writes to them. It returns ErrChanged if another client has modified one of the keys.
func (v *View) FetchValues(keys ...[]byte) error {
	for _, key := range keys {
		rk := v.remoteKeys[string(key)]
		if rk == nil {
			continue
		}
		if rk.bytes > slowBytes {
			if err := v.workspace.BeginSlowStep(); err != nil {
				return err
			}
		}
		value, err := v.fetchLarge(rk)
		if err != nil {
			return err
		}
		version := v.findCopy(key).Version
		if err := v.put(rk.key, value, version); err != nil {
			return err
		}
		applier := command.NewApplier(v.client.data.Commands)
		for _, entry := range rk.writes {
			if err := applier.Apply(v.workspace.Table(), version, entry, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// route specifies which partition's leader executes a command, and which keys are sent to it.
type route struct {
	partition  int
	remoteKeys []*remoteKey
	// others lists the command's remaining keys. Their copies are sent along with the command.
	others [][]byte
}

// routeOf decides where to execute a command that uses keys. It chooses the leader of the largest
// remote value, unless fetching that value has become cheaper. A nil route means that the command
// must run on this node, in which case all its keys have real copies.
func (v *View) routeOf(keys [][]byte) (*route, error) {
	var largest *remoteKey
	for _, key := range keys {
		if rk := v.remoteKeys[string(key)]; rk != nil && (largest == nil || rk.bytes > largest.bytes) {
			largest = rk
		}
	}
	if largest == nil {
		return nil, nil
	}
	r := &route{partition: largest.partition}
	otherBytes := 0
	seen := map[string]bool{}
	for _, key := range keys {
		switch rk := v.remoteKeys[string(key)]; {
		case seen[string(key)]:
		case rk != nil && rk.partition == r.partition:
			r.remoteKeys = append(r.remoteKeys, rk)
		case rk != nil:
			r.others = append(r.others, key)
			otherBytes += rk.bytes
		default:
			r.others = append(r.others, key)
			local := v.findCopy(key)
			otherBytes += int(local.Bytes())
		}
		seen[string(key)] = true
	}
	// Besides the round trip itself, the request must carry the other values and the earlier
	// writes, and the leader must replay those writes.
	largest.trips += int(largest.work / roundTripSteps)
	largest.trips += 1 + otherBytes/roundTripBytes + len(largest.writes)/256
	// The round trips have now cost more than one transfer of the value, so fetch it and run the
	// command locally.
	if largest.trips*roundTripBytes > largest.bytes && largest.bytes <= maxValueBytes {
		return nil, v.FetchValues(keys...)
	}
	return r, v.FetchValues(r.others...)
}

// Execute runs a command on a leader if one of its keys is a placeholder, and then updates the
// local copies. Copies that the command modified are assigned the given version.
//
// A nil Outcome with a nil error means that the command has had no effect and all its keys now have
// real copies, so the caller must run it locally. Execute returns ErrChanged if another client has
// modified a key that is a placeholder.
func (v *View) Execute(c *Command, keys [][]byte, version uint64) (*Outcome, error) {
	r, err := v.routeOf(keys)
	if r == nil || err != nil {
		return nil, err
	}
	outcome, err := v.send(c, r)
	if err != nil || c.Entry == nil || outcome.Rejected {
		return outcome, err
	}
	oneKey := len(r.remoteKeys)+len(r.others) == 1
	replayable := oneKey || outcome.Steps.Len() > 0 // the write can be replayed key by key
	for key, value := range outcome.changed {
		// The leader omitted a new value that a placeholder cannot represent, because the key was
		// not remote before or the write cannot be replayed. Discard the outcome and run the
		// command locally.
		if !value.complete() && (v.remoteKeys[key] == nil || !replayable) {
			return nil, v.FetchValues(keys...)
		}
	}

	// Record the write for each placeholder, because the leader retains no state between commands.
	if oneKey {
		r.remoteKeys[0].writes = append(r.remoteKeys[0].writes, bytes.Clone(c.Entry))
		r.remoteKeys[0].work += outcome.Used.Work
	}
	for key, step := range outcome.Steps.All() {
		if rk := v.remoteKeys[string(key)]; rk != nil && !oneKey {
			command.SetTimestamp(step, c.Now)
			rk.writes = append(rk.writes, bytes.Clone(step))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(outcome.changed)) {
		if err := v.put(key, outcome.changed[key], version); err != nil {
			return nil, err
		}
	}
	return outcome, nil
}
