package command

import "math/bits"

// ReplyBudget limits what a group keeps for clients, beyond the group's own fixed limits. The leader
// computes it from the memory of its node. It is part of the entry, so all replicas decide alike.
// The zero ReplyBudget limits nothing.
type ReplyBudget struct {
	// Small and Large limit the bytes of all stored replies up to SmallReplyBytes, and of the larger
	// ones. A reply is admitted while fewer bytes are stored. 0 means no limit; see also NoReplyBudget.
	Small, Large int64
	// FewerSessions lets the group forget old results and idle sessions.
	FewerSessions bool
	// NoMoreChanges lets each new change of a watched key replace the oldest ones.
	NoMoreChanges bool
}

// NoReplyBudget in ReplyBudget.Small or ReplyBudget.Large admits no reply, and lets the group drop old ones.
const NoReplyBudget = -1

// An entry with the flag entryReplyBudget has its ReplyBudget in the upper bits of its timestamp. So the leader
// can add it to any entry, without an allocation.
const (
	timestampBits    = 46 // enough until the year 4199
	fewerSessionsBit = 1 << timestampBits
	noMoreChangesBit = 1 << (timestampBits + 1)
	offSmallBudget   = offTimestamp + 6
	offLargeBudget   = offTimestamp + 7
)

// SetReplyBudget stores r in an entry. Sizes are rounded up by at most
// an eighth. SetTimestamp resets r to the zero ReplyBudget.
func SetReplyBudget(entry []byte, r ReplyBudget) {
	entry[offFlags] |= entryReplyBudget
	field := uint64(Timestamp(entry))
	if r.FewerSessions {
		field |= fewerSessionsBit
	}
	if r.NoMoreChanges {
		field |= noMoreChangesBit
	}
	le.PutUint64(entry[offTimestamp:], field)
	entry[offSmallBudget] = packBudget(r.Small)
	entry[offLargeBudget] = packBudget(r.Large)
}

// ReplyBudgetOf returns the ReplyBudget of an entry.
func ReplyBudgetOf(entry []byte) ReplyBudget {
	if !HasReplyBudget(entry) {
		return ReplyBudget{}
	}
	field := le.Uint64(entry[offTimestamp:])
	return ReplyBudget{
		Small: unpackBudget(entry[offSmallBudget]), Large: unpackBudget(entry[offLargeBudget]),
		FewerSessions: field&fewerSessionsBit != 0, NoMoreChanges: field&noMoreChangesBit != 0,
	}
}

// packBudget stores a size in 8 bits: 8 plus the lower 3 bits, shifted left by the upper 5. 0 means no
// limit, and 1 NoReplyBudget.
func packBudget(bytes int64) byte {
	const least, most = 10, 15 << 31
	switch {
	case bytes == 0 || bytes > most:
		return 0
	case bytes < 0:
		return 1
	}
	below := uint64(max(bytes, least) - 1)
	exponent := bits.Len64(below) - 4
	return byte(exponent<<3 + int(below>>exponent) - 8 + 1) // the next size after below
}

func unpackBudget(packed byte) int64 {
	switch packed {
	case 0:
		return 0
	case 1:
		return NoReplyBudget
	}
	return int64(8+packed&7) << (packed >> 3)
}
