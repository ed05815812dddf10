package command

// This file predicts what applying an encoded log entry will do, without looking at the data. An
// entry consists of a header and h.count ops. An op is either a primitive write, such as a put
// (SET), or a call that holds the arguments of any other Redis command. Its first byte is its code,
// and its second byte holds its flags.

// Unconditional reports whether an entry is a single put whose result is known before it is
// applied. If the client asks for it, the leader can acknowledge such a write without waiting for
// it to be committed.
//
// Such a put has no condition, does not return the old value, and does not carry a client session
// (an idempotency key), with which it could turn out to be a retry. For example, SET k v EX 10
// qualifies, but SET k v NX does not. The entry must have passed Validate.
func Unconditional(entry []byte) bool {
	h, ops, err := decodeHeader(entry)
	if err != nil || h.count != 1 || entry[offFlags]&entryHasSession != 0 || len(ops) < 2 {
		return false
	}
	// An op starts with its code and flags. Only the flags that concern expiry are allowed.
	return ops[0] == opPut && OpFlags(ops[1])&^(hasExpiry|KeepTTL) == 0
}

// MayRemove reports whether applying an entry could remove a key. It is conservative: it returns
// true for an invalid entry, and for any entry that calls a command.
func MayRemove(entry []byte) bool {
	h, ops, err := decodeHeader(entry)
	if err != nil || StepsBack(entry) {
		// The entry moves the log's clock backward after a clock correction, which removes the keys
		// that have already expired.
		return true
	}
	if h.count == 1 && len(ops) >= 2 && ops[0] == opPut && OpFlags(ops[1])&hasExpiry == 0 {
		return false // a plain put, which is the most common write
	}
	if len(ops) > 0 && ops[0] == opCall {
		return true // assume that it might, to avoid decoding the arguments
	}
	var o op
	for range h.count {
		if ops, err = o.decode(ops); err != nil {
			return true
		}
		switch o.code {
		case opDelete, opExpire, opFlush, opSwap, opCall:
			return true
		case opPut, opIncr, opStore, opTake:
			// Writing a value that has already expired deletes the key.
			if Expired(o.expireAt, h.timestamp) {
				return true
			}
		}
	}
	return false
}
