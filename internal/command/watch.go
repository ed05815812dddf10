package command

// Watch is a request to remember the changes of a key, or of all keys with a prefix.
type Watch struct {
	Key    string
	Prefix bool
	Until  int64 // log time of its end, unix ms
}

// AppendWatch appends an op that changes no key. From this entry on, the group remembers the
// changes of the watched keys. It must be the only op of its entry.
func AppendWatch(dst []byte, w Watch) []byte {
	flags := OpFlags(0)
	if w.Prefix {
		flags = watchPrefix
	}
	dst = appendKey(dst, opWatch, flags, []byte(w.Key))
	return appendNumber(dst, w.Until)
}

// WatchOf returns the watch that an entry begins or extends.
func WatchOf(entry []byte) (w Watch, ok bool) {
	if len(entry) <= HeaderBytes || entry[HeaderBytes] != opWatch {
		return Watch{}, false // nearly all entries; this much can be inlined
	}
	return decodeWatch(entry)
}

func decodeWatch(entry []byte) (w Watch, ok bool) {
	var o op
	ok = o.decodeSole(entry, opWatch)
	return Watch{Key: string(o.key), Prefix: o.flags&watchPrefix != 0, Until: o.expireAt}, ok
}

// AppendForget appends an op that changes no key. The group drops the copies of values that it has kept
// for clients up to a log time: stored replies and watched changes. It must be the only op of its entry.
func AppendForget(dst []byte, upTo int64) []byte {
	return appendExpiry(append(dst, opClock, byte(expiryFlag(upTo))), upTo)
}

// ForgetOf returns the time of an entry with AppendForget.
func ForgetOf(entry []byte) (upTo int64, ok bool) {
	if len(entry) <= HeaderBytes || entry[HeaderBytes] != opClock {
		return 0, false
	}
	var o op
	ok = o.decodeSole(entry, opClock)
	return o.expireAt, ok && o.expireAt != 0
}

// Swaps returns the databases that an entry exchanges.
func Swaps(entry []byte) (a, b int, ok bool) {
	var o op
	ok = o.decodeSole(entry, opSwap)
	a, b = o.swapped()
	return a, b, ok
}

// Flushes returns the database that an entry empties; database.All: all of them.
func Flushes(entry []byte) (db int, ok bool) {
	var o op
	if !o.decodeSole(entry, opFlush) {
		return 0, false
	}
	return o.flushed(), true
}
