package command

import "math/bits"

// ReplyBudget limits the data that a Raft group retains on behalf of clients. The group stores the
// reply to each write of a client session, so that it can respond to a retry without executing the
// write again. It also keeps a history of changes for clients that follow keys.
//
// The budget applies in addition to the group's fixed limits. That data is replicated state, so
// replicas cannot each decide from their own free memory what to keep. Instead, the leader computes
// the budget from its node's memory and stores it in the log entry. The zero value imposes no
// limits.
type ReplyBudget struct {
	// Small limits the total size in bytes of the stored replies that are at most SmallReplyBytes
	// long, and Large limits the total size of the longer ones. A new reply is admitted as long as
	// the total is below the limit. Zero means no limit; see also BudgetExhausted.
	Small, Large int64
	// FewerSessions allows the group to discard old stored replies and idle sessions.
	FewerSessions bool
	// NoMoreChanges stops the change history that the group keeps for watched keys from growing:
	// each new change replaces the oldest ones.
	NoMoreChanges bool
}

// BudgetExhausted is a special value for ReplyBudget.Small and ReplyBudget.Large that admits no new
// replies, and allows the group to discard old ones.
const BudgetExhausted = -1

// In an entry with the entryReplyBudget flag, the ReplyBudget is stored in the upper bits of the
// header's 64-bit timestamp field. This lets the leader add a budget to any entry without
// reallocating it.
//
//	bits 0-45   timestamp in Unix milliseconds
//	bit  46     FewerSessions
//	bit  47     NoMoreChanges
//	bits 48-55  Small, encoded by packBudget
//	bits 56-63  Large, encoded by packBudget
const (
	timestampBits    = 46 // enough until the year 4199
	fewerSessionsBit = 1 << timestampBits
	noMoreChangesBit = 1 << (timestampBits + 1)
	offSmallBudget   = offTimestamp + 6
	offLargeBudget   = offTimestamp + 7
)

// SetReplyBudget stores r in an entry, rounding the sizes up by at most one eighth. A later call to
// SetTimestamp resets the budget to zero.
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

// ReplyBudgetOf returns the ReplyBudget stored in an entry, or the zero value if there is none.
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

// packBudget encodes a size in 8 bits, rounding up. The value represented is 8 plus the lower 3
// bits, shifted left by the upper 5 bits. For example, 100 is encoded with the exponent 3 and the
// lower bits 5, which represents (8+5) << 3 = 104. The encodings 0 and 1 are special, and mean no
// limit and BudgetExhausted respectively.
func packBudget(bytes int64) byte {
	// 10 is the smallest size whose encoding is neither 0 nor 1, and 15 << 31 is the largest size
	// that can be encoded.
	const minBudget, maxBudget = 10, 15 << 31
	switch {
	case bytes == 0 || bytes > maxBudget:
		return 0
	case bytes < 0:
		return 1
	}
	below := uint64(max(bytes, minBudget) - 1)
	exponent := bits.Len64(below) - 4
	// Adding 1 to the encoding of below, rounded down, selects the next larger size.
	return byte(exponent<<3 + int(below>>exponent) - 8 + 1)
}

func unpackBudget(packed byte) int64 {
	switch packed {
	case 0:
		return 0
	case 1:
		return BudgetExhausted
	}
	return int64(8+packed&7) << (packed >> 3)
}
