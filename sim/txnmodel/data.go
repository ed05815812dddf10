package main

import (
	"fmt"
	"math/bits"
	"strings"
)

// The bounds of the model.
const (
	nKeys    = 4 // a, b, c in partitions A, B, C; d is in A until a split moves it to D
	nParts   = 4
	nOps     = 7
	nBatches = 4
	nPast    = 3 // a replica lags by at most this many changes
	nTrips   = 2 // of a batch to large values: one for each job
	nEpochs  = 3 // and one more for the recovery at the end
)

const a, b, c, d = 0, 1, 2, 3

// set is a set of keys, partitions or operations.
type set uint8

func one(i int) set          { return 1 << i }
func (s set) has(i int) bool { return s&one(i) != 0 }
func (s set) first() int     { return bits.TrailingZeros8(uint8(s)) }

func (s set) each(yield func(int) bool) {
	for ; s != 0 && yield(bits.TrailingZeros8(uint8(s))); s &= s - 1 {
	}
}

// list is the value of a key: the numbers of the last four operations that appended to it, four
// bits each. 0: absent.
type list uint16

func (l list) concat(tail list) list { return l<<((bits.Len16(uint16(tail))+3)/4*4) | tail }

func (l list) String() string {
	if l == 0 {
		return "[]"
	}
	return fmt.Sprintf("[%x]", uint16(l))
}

// values has a list for each key. As a reply, it has what the request has read.
type values [nKeys]list

func (v values) show(keys set) string {
	var all []string
	for k := range keys.each {
		all = append(all, fmt.Sprintf("%c=%v", 'a'+k, v[k]))
	}
	return strings.Join(all, " ")
}

// cell is a key in a partition.
type cell struct {
	list    list
	version uint16 // index of its last change; 0: absent
}

// writes are operations, as in the product's log. They work on whatever the key has when they are applied.
type writes struct {
	tail          values
	keys, deleted set
}

// after returns the value that key k has after the writes, if it had l before.
func (w *writes) after(k int, l list) list {
	if w.deleted.has(k) {
		l = 0
	}
	return l.concat(w.tail[k])
}

// tx is the data as a script sees it.
type tx struct {
	data    values
	present set // the keys that data has
	missing int // 1 + the first key that the script needs and data does not have
	used    set
	self    list
	coin    bool // stands for TIME and random numbers
	reply   values
	writes
	travel
}

func (t *tx) use(k int) {
	t.used |= one(k)
	if !t.present.has(k) && t.missing == 0 {
		t.missing = k + 1
	}
}

func (t *tx) get(k int) list {
	t.use(k)
	if t.distant.has(k) {
		t.ask(k)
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

// run executes operation i on the data. Earlier writes stay, as in a batch.
func (t *tx) run(i int, o *op) values {
	t.self = list(i + 1)
	t.reply = values{}
	o.script(t)
	return t.reply
}
