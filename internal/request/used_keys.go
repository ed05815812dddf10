package request

import (
	"maps"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// maxUsedKeysBytes limits a list of used keys, so that it fits into the frame beside any reply.
const maxUsedKeysBytes = 256 << 10

// UsedKeys is the Tracker of a job that a proxy has sent for a client with a cache (the flag
// wire.CommandUsedKeys). The keys return to the proxy as one more RESP value after the reply:
//
//	[[key that was read ...] [key that was written, index of its log entry ...]]
type UsedKeys struct {
	mu      sync.Mutex
	read    map[string]struct{}
	written map[string]uint64
	bytes   int // if it exceeds maxUsedKeysBytes, the list is incomplete
}

// NewUsedKeys returns an empty list.
func NewUsedKeys() *UsedKeys {
	return &UsedKeys{read: map[string]struct{}{}, written: map[string]uint64{}}
}

// grow adds the size of a key, and reports whether the list may still take it. The caller holds u.mu.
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

// UsedUnknown implements Tracker.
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

// AppendTo appends the list. It appends null if the list is incomplete.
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

// ReportUsedKeys passes the result of UsedKeys.AppendTo to a Tracker. Without a valid list, any key
// may have been used.
func ReportUsedKeys(list []byte, to Tracker) {
	valid := true
	next := func() (r resp.Reply) {
		var ok bool
		r, list, ok = resp.CutReply(list)
		valid = valid && ok
		return r
	}
	length := func() int {
		head := next()
		return head.Following()
	}
	length() // of the outer array
	for range length() {
		if key := next(); valid {
			to.Read(key.Bulk)
		}
	}
	for range length() / 2 {
		if key, index := next(), next(); valid {
			to.Wrote(key.Bulk, uint64(index.N))
		}
	}
	if !valid {
		to.UsedUnknown()
	}
}
