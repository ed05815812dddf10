package command

import (
	"iter"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file implements shared entries, which let several client requests travel through the Raft
// log as one record. An ordinary entry is a header followed by the ops (individual operations) of
// one request. A shared entry nests such entries, which are called its members:
//
//	header | length, entry of request 1 | length, entry of request 2 | ...

// encodingShared is the first byte of a shared entry. An ordinary entry has its format version
// there, which never has this value.
//
// Package statemachine builds shared entries and applies their members one by one. Applier.Apply
// treats a shared entry as invalid, as does every function whose documentation does not mention
// members.
const encodingShared = 0x41

// BeginShared appends the header of a shared entry to dst, which must be empty. The header copies
// the leader's timestamp and the ReplyBudget (the memory allowance for stored replies) from first,
// the entry's first member, and clears all other flags. The caller then adds each member with
// AppendBytes.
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

// LockMembers prepares to apply a shared entry. It validates every member, locks the stripes (the
// table's lock shards) that any of them needs, and returns their mask, which the caller must later
// pass to t.UnlockMask.
//
// Unlike Lock, it implies SetLocked(true), so Apply does not lock the stripes again for each
// member. It also leaves the evaluation of check ops, which make a member conditional on key
// versions, to Apply. The members form a series; see series.go.
func (a *Applier) LockMembers(t *store.Table, entry []byte) (mask uint64, err error) {
	// Reset these so that ChangedAllKeys does not describe an earlier entry if no member ends up
	// being applied.
	a.flushed = database.Set{}
	a.swapped = false
	// A plain member has no check op and returns no stored data, which lets Apply skip its own
	// validation pass. a.stripes clears the flag again if any member does not qualify.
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
	a.inSeries = true
	return mask, nil
}
