package command

// This file encodes and recognizes the log entries that affect watches. A watch lets a client
// follow the changes to a set of keys; it is unrelated to Redis's WATCH command. Watches are
// started through the Raft log, so that every replica records the same changes.
//
// An entry is a header of HeaderBytes bytes followed by ops (individual operations), each of which
// begins with its code. Every entry in this file has exactly one op, which op.decodeSole decodes.
// Log time is the leader's timestamp in the entries, which replicas use instead of their own
// clocks.

// Watch asks a Raft group to record the changes to a key, or to all keys with a given prefix.
type Watch struct {
	Key    string
	Prefix bool
	Until  int64 // log time at which the watch expires, in Unix ms
	// Ends makes the op end the watch instead, provided that the watch still expires at Until. It
	// requires FixWatchLimit.
	Ends bool
}

// AppendWatch appends an op that makes the group record the changes to the watched keys, starting
// with this entry. The op changes no keys, and must be the only op in its entry.
func AppendWatch(dst []byte, w Watch) []byte {
	flags := OpFlags(0)
	if w.Prefix {
		flags = watchPrefix
	}
	if w.Ends {
		flags |= watchEnds
	}
	dst = appendKey(dst, opWatch, flags, []byte(w.Key))
	return appendNumber(dst, w.Until)
}

// WatchOf returns the watch that an entry starts, extends or ends, and reports whether there is one.
func WatchOf(entry []byte) (w Watch, ok bool) {
	if len(entry) <= HeaderBytes || entry[HeaderBytes] != opWatch {
		return Watch{}, false // the common case, kept small enough to inline
	}
	return decodeWatch(entry)
}

func decodeWatch(entry []byte) (w Watch, ok bool) {
	var o op
	ok = o.decodeSole(entry, opWatch)
	w = Watch{Key: string(o.key), Prefix: o.flags&watchPrefix != 0, Until: o.expireAt, Ends: o.flags&watchEnds != 0}
	return w, ok
}

// AppendForget appends an op that makes the group discard the copies of values that it retains for
// clients, namely replies stored for retries and watched changes, up to the log time upTo.
// BGREWRITEAOF uses it so that erased data does not survive in those copies. The op changes no
// keys, and must be the only op in its entry.
func AppendForget(dst []byte, upTo int64) []byte {
	return appendExpiry(append(dst, opClock, byte(expiryFlag(upTo))), upTo)
}

// ForgetOf returns the time in an entry built with AppendForget, and reports whether the entry is
// of that kind. Such an entry reuses the clock op, which normally has no fields and only advances
// log time, and stores upTo in its optional expiry field.
func ForgetOf(entry []byte) (upTo int64, ok bool) {
	if len(entry) <= HeaderBytes || entry[HeaderBytes] != opClock {
		return 0, false
	}
	var o op
	ok = o.decodeSole(entry, opClock)
	return o.expireAt, ok && o.expireAt != 0
}

// Swaps reports whether an entry consists of a swap op, and returns the two databases that it
// exchanges.
func Swaps(entry []byte) (a, b int, ok bool) {
	var o op
	ok = o.decodeSole(entry, opSwap)
	return o.dbA, o.dbB, ok
}

// Flushes reports whether an entry consists of a flush op, and returns the database that it
// empties, or database.All.
func Flushes(entry []byte) (db int, ok bool) {
	var o op
	if !o.decodeSole(entry, opFlush) {
		return 0, false
	}
	return o.dbA, true
}
