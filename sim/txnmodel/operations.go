package main

import "fmt"

// This file defines the client requests for the model of cross-partition transactions. Keys are the
// integers 0 to 3, named a to d, and a, b and c are in different partitions. Each value is a list,
// and a push appends the operation's own number (t.self), so a value shows which operations wrote
// it and in what order. For example, if operations 2 and 1 push to a key in that order, its value
// is [21]. A missing key reads as 0.
//
// A script accesses the data through a tx, and its reply consists of the values that it read with
// t.get.

// kind classifies operations by the way in which the cluster executes them.
type kind uint8

const (
	job    kind = iota // runs in the partition that owns its keys, or on a coordinator
	write              // a write in one partition
	read               // a read in one partition
	mget               // a read across partitions, without a coordinator
	expiry             // the expiry of a key
	backup             // a snapshot of all partitions
)

// An op is a client request.
type op struct {
	name     string
	kind     kind
	firstKey int // the first key that it declares, which selects its partition
	keys     set // the keys that may appear in its reply
	script   func(*tx)
}

func keyNames(keys []int) (names string, all set) {
	for _, k := range keys {
		names += " " + string(rune('a'+k))
		all |= one(k)
	}
	return names, all
}

// readOp returns an operation of the given kind that reads keys.
func readOp(name string, of kind, keys ...int) op {
	names, all := keyNames(keys)
	return op{name + names, of, keys[0], all, func(t *tx) {
		for _, k := range keys {
			t.get(k)
		}
	}}
}

func get(keys ...int) op       { return readOp("GET", read, keys...) }
func getAcross(keys ...int) op { return readOp("MGET", mget, keys...) }
func snapshot() op             { return readOp("BACKUP", backup, a, b, c, d) }

// push returns an operation that appends to each of the keys.
func push(keys ...int) op {
	names, _ := keyNames(keys)
	o := op{"PUSH" + names, job, keys[0], 0, func(t *tx) {
		for _, k := range keys {
			t.push(k, t.self)
		}
	}}
	if len(keys) == 1 {
		o.kind = write
	}
	return o
}

func expire(k int) op {
	return op{fmt.Sprintf("%c expires", 'a'+k), expiry, k, 0, func(t *tx) { t.del(k) }}
}

// getThenPush returns a script that reads one key and appends to another. Two such scripts in
// opposite directions expose write skew.
func getThenPush(from, to int) op {
	return op{fmt.Sprintf("{GET %c; PUSH %c}", 'a'+from, 'a'+to), job, from, one(from), func(t *tx) {
		t.get(from)
		t.push(to, t.self)
	}}
}

// move returns a script that deletes the key from and appends its elements to the key to.
func move(from, to int) op {
	return op{fmt.Sprintf("{move %c to %c}", 'a'+from, 'a'+to), job, from, one(from), func(t *tx) {
		l := t.get(from)
		t.del(from)
		t.push(to, l)
	}}
}

// choose returns a script that reads the key test, and appends to ifAbsent or otherwise depending
// on whether test exists. It models undeclared keys, because the partitions that it uses depend on
// the data.
func choose(test, ifAbsent, otherwise int) op {
	name := fmt.Sprintf("{if %c is absent PUSH %c else PUSH %c}", 'a'+test, 'a'+ifAbsent, 'a'+otherwise)
	return op{name, job, test, one(test), func(t *tx) {
		if t.get(test) == 0 {
			t.push(ifAbsent, t.self)
		} else {
			t.push(otherwise, t.self)
		}
	}}
}

// either returns a script that runs first or second, to model a script whose keys depend on the
// time or on a random number.
func either(firstKey int, first, second op) op {
	return op{"{" + first.name + " or " + second.name + "}", job, firstKey, 0, func(t *tx) {
		if t.coin {
			second.script(t)
		} else {
			first.script(t)
		}
	}}
}

// takeLock returns a script that appends to both keys if lock does not exist, and otherwise writes
// nothing.
func takeLock(lock, other int) op {
	name := fmt.Sprintf("{if %c is absent PUSH %c %c}", 'a'+lock, 'a'+lock, 'a'+other)
	return op{name, job, lock, one(lock), func(t *tx) {
		if t.get(lock) == 0 {
			t.push(lock, t.self)
			t.push(other, t.self)
		}
	}}
}
