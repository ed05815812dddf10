package command

import (
	"iter"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// encodingShared is the first byte of a shared entry. Instead of ops, such an entry has members: the whole
// entries of several requests, each after its length (AppendBytes). Package statemachine builds and applies it.
// For Apply and for all functions that do not mention members, a shared entry is invalid.
const encodingShared = 0x41

// BeginShared appends the header of a shared entry to dst, which must be empty. It gets the log time and
// the ReplyBudget of its first member.
func BeginShared(dst, first []byte) []byte {
	dst = append(dst, first[:HeaderBytes]...)
	dst[0] = encodingShared
	dst[offFlags] &= entryReplyBudget
	return dst
}

// IsShared reports whether an entry has members.
func IsShared(entry []byte) bool { return len(entry) > HeaderBytes && entry[0] == encodingShared }

// Members returns the members of a shared entry. Any other entry is its own only member.
func Members(entry []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		member := entry
		rest := entry[:0]
		if IsShared(entry) {
			member, rest, _ = CutBytes(entry[HeaderBytes:]) // a member that is cut short is nil, and so invalid
		}
		for yield(member) && len(rest) > 0 {
			member, rest, _ = CutBytes(rest)
		}
	}
}

// LockMembers is Lock for a shared entry. It also does SetLocked, and leaves the checks to Apply.
func (a *Applier) LockMembers(t *store.Table, entry []byte) (mask uint64, err error) {
	// ChangedAllKeys must not report an earlier entry if no member is applied
	a.flushed = 0
	a.swapped = false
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
	a.loads.Flush()
	t.LockMask(mask)
	a.locked = true
	return mask, nil
}
