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
