package request

import (
	"maps"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// maxUsedKeysBytes is the maximum size of a list of used keys. It ensures that the list fits in a
// frame together with any reply.
const maxUsedKeysBytes = 256 << 10

// UsedKeys collects the keys that a script or transaction reads and writes. It implements Tracker,
// the interface through which a running request reports each key that it uses.
//
// Client-side caching (CLIENT TRACKING) needs these keys in order to send invalidations. A server
// that forwards the request to another node cannot determine them from the arguments, because a
// script may access keys that it did not declare. That server therefore sets wire.CommandUsedKeys,
// and the executing node returns the keys as a report, which is a RESP value after the reply:
//
//	[[read key ...] [written key, log index of the write ...]]
//
// For example, a script that reads a and then writes b in Raft log entry 17 produces [[a] [b 17]].
// The forwarding server passes this value to ReportUsedKeys.
type UsedKeys struct {
	mu      sync.Mutex
	read    map[string]struct{}
	written map[string]uint64
	bytes   int // the list is incomplete if this exceeds maxUsedKeysBytes
}

// NewUsedKeys returns an empty list.
func NewUsedKeys() *UsedKeys {
	return &UsedKeys{read: map[string]struct{}{}, written: map[string]uint64{}}
}

// grow adds the size of key to the total, and reports whether the list is still within its limit.
// The caller must hold u.mu.
func (u *UsedKeys) grow(key []byte) bool {
	const overhead = 40
	u.bytes += len(key) + overhead
	return u.bytes <= maxUsedKeysBytes
}

// Read implements Tracker.
func (u *UsedKeys) Read(key []byte) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, known := u.read[string(key)]; !known && u.grow(key) {
		u.read[string(key)] = struct{}{}
	}
}

// UsedUnknown implements Tracker. It marks the list as incomplete by pushing its size over the
// limit.
func (u *UsedKeys) UsedUnknown() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.bytes += maxUsedKeysBytes + 1
}

// Wrote implements Tracker.
func (u *UsedKeys) Wrote(key []byte, index uint64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if _, known := u.written[string(key)]; known || u.grow(key) {
		u.written[string(key)] = index
	}
}

// AppendTo writes the list to w, or null if the list is incomplete.
func (u *UsedKeys) AppendTo(w *resp.Writer) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.bytes > maxUsedKeysBytes {
		w.NullArray()
		return
	}
	w.Array(2)
	w.Strings(slices.Sorted(maps.Keys(u.read)))
	w.Array(2 * len(u.written))
	for _, key := range slices.Sorted(maps.Keys(u.written)) {
		w.BulkString(key)
		w.Int(int64(u.written[key]))
	}
}

// ReportUsedKeys parses a list written by UsedKeys.AppendTo and reports its keys to a Tracker. If
// the list is missing or malformed, it reports that any key may have been used.
func ReportUsedKeys(list []byte, tracker Tracker) {
	valid := true
	next := func() (r resp.Reply) {
		var ok bool
		r, list, ok = resp.CutReply(list)
		valid = valid && ok
		return r
	}
	length := func() int {
		head := next()
		// Following is the number of values that follow an array header.
		return head.Following()
	}
	length() // skip the header of the outer array
	for range length() {
		if key := next(); valid {
			tracker.Read(key.Bulk)
		}
	}
	for range length() / 2 {
		if key, index := next(), next(); valid {
			tracker.Wrote(key.Bulk, uint64(index.N))
		}
	}
	if !valid {
		tracker.UsedUnknown()
	}
}
