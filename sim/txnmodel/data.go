package main

import (
	"fmt"
	"math/bits"
	"strings"
)

// This file defines the model's keys, values and scripts. They are small, fixed-size values, so
// that the search can copy, compare and hash a whole state cheaply.

// These constants bound the size of the model.
const (
	nKeys    = 4 // a, b and c are in partitions A, B and C; d is in A until a split moves it to D
	nParts   = 4
	nOps     = 7
	nBatches = 4
	nPast    = 3 // maximum number of changes by which a replica lags
	nTrips   = 2 // maximum remote reads of large values per batch, one for each job
	nEpochs  = 3 // excluding the epoch of the final recovery
)

// These constants name both the keys and the partitions.
const a, b, c, d = 0, 1, 2, 3

// set is a bit set of keys, partitions or operations.
type set uint8

func one(i int) set          { return 1 << i }
func (s set) has(i int) bool { return s&one(i) != 0 }
func (s set) first() int     { return bits.TrailingZeros8(uint8(s)) }

func (s set) each(yield func(int) bool) {
	for ; s != 0 && yield(bits.TrailingZeros8(uint8(s))); s &= s - 1 {
	}
}

// list is the value of a key. It holds the numbers of the last four operations that appended to the
// key, in four bits each. Zero means that the key does not exist.
type list uint16

// concat appends tail to l, by shifting l left by four bits for each element of tail. For example,
// 0x12 and 0x3 yield 0x123.
func (l list) concat(tail list) list { return l<<((bits.Len16(uint16(tail))+3)/4*4) | tail }

func (l list) String() string {
	if l == 0 {
		return "[]"
	}
	return fmt.Sprintf("[%x]", uint16(l))
}

// values holds one list per key. When used as a reply, it contains the values that the request
// read.
type values [nKeys]list

func (v values) show(keys set) string {
	var all []string
	for k := range keys.each {
		all = append(all, fmt.Sprintf("%c=%v", 'a'+k, v[k]))
	}
	return strings.Join(all, " ")
}

// A cell stores a key's value and version in a partition.
type cell struct {
	list    list
	version uint16 // index of the last change, or 0 if the key does not exist
}

// writes holds pending deletions and appends. Like the ops in VegaDB's log, they are operations
// rather than final values, so they act on the value that the key has when they are applied.
type writes struct {
	tail          values
	keys, deleted set
}

// after returns the result of applying the writes to key k, whose previous value is l.
func (w *writes) after(k int, l list) list {
	if w.deleted.has(k) {
		l = 0
	}
	return l.concat(w.tail[k])
}

// tx is the execution context of a script. It provides the script's view of the data and collects
// its writes.
type tx struct {
	data    values
	present set // keys that are available in data
	missing int // 1 + the first key that was needed but unavailable, or 0
	used    set
	// self is the element that the running operation appends: its number, starting at 1.
	self  list
	coin  bool // models TIME and random numbers
	reply values
	writes
	remoteState
}

// use records that the script accesses key k, and notes k as missing if it is the first unavailable
// key.
func (t *tx) use(k int) {
	t.used |= one(k)
	if !t.present.has(k) && t.missing == 0 {
		t.missing = k + 1
	}
}

func (t *tx) get(k int) list {
	t.use(k)
	if t.remote.has(k) {
		t.readRemote(k)
	}
	t.reply[k] = t.data[k]
	return t.data[k]
}

func (t *tx) push(k int, l list) {
	t.use(k)
	t.keys |= one(k)
	t.data[k], t.tail[k] = t.data[k].concat(l), t.tail[k].concat(l)
}

func (t *tx) del(k int) {
	t.use(k)
	t.keys |= one(k)
	t.deleted |= one(k)
	t.data[k] = 0
	t.tail[k] = 0
}

// run executes operation i and returns its reply. Writes from earlier calls remain visible, as they
// do between the jobs of a batch.
func (t *tx) run(i int, o *op) values {
	t.self = list(i + 1)
	t.reply = values{}
	o.script(t)
	return t.reply
}
