package command

import (
	"iter"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// encodingShared is the first byte of a shared entry, which combines several requests in one log
// record. Instead of ops, a shared entry contains members, each of which is the complete entry of
// one request, prefixed with its length (see AppendBytes).
//
// Package statemachine builds and applies shared entries. Apply treats them as invalid, as does
// every function whose documentation does not mention members.
const encodingShared = 0x41

// BeginShared appends the header of a shared entry to dst, which must be empty. The header copies
// its log time and ReplyBudget from first, the entry's first member.
func BeginShared(dst, first []byte) []byte {
	dst = append(dst, first[:HeaderBytes]...)
	dst[0] = encodingShared
	dst[offFlags] &= entryReplyBudget
	return dst
}

// IsShared reports whether entry is a shared entry.
func IsShared(entry []byte) bool { return len(entry) > HeaderBytes && entry[0] == encodingShared }

// Members returns an iterator over the members of a shared entry. For any other entry, it yields
// just the entry itself.
func Members(entry []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		member := entry
		rest := entry[:0]
		if IsShared(entry) {
			member, rest, _ = CutBytes(entry[HeaderBytes:]) // a truncated member is nil, which is invalid
		}
		for yield(member) && len(rest) > 0 {
			member, rest, _ = CutBytes(rest)
		}
	}
}

// LockMembers is like Lock for a shared entry: it validates every member, locks the stripes (the
// table's lock shards) that any of them needs, and returns their mask. Unlike Lock, it implies
// SetLocked(true), and leaves the evaluation of check ops to Apply.
func (a *Applier) LockMembers(t *store.Table, entry []byte) (mask uint64, err error) {
	// Reset these so that ChangedAllKeys does not describe an earlier entry if no member ends up
	// being applied.
	a.flushed = 0
	a.swapped = false
	// a.stripes clears this again if any member has a check op or returns stored data.
	a.plain = true
	for member := range Members(entry) {
		var stripes uint64
		ops, err := a.h.decode(member)
		if err == nil {
			stripes, _, err = a.stripes(t, ops)
		}
		if err != nil {
			a.plain = false
			return 0, err
		}
		mask |= stripes
	}
	a.prefetcher.Flush()
	t.LockMask(mask)
	a.locked = true
	return mask, nil
}
