package command

import (
	"iter"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// encodingShared is the first byte of a shared entry. Instead of ops, such an entry has members: the whole
// entries of several requests, each after its length (AppendBytes). Package replica builds and applies it.
// For Apply and for all functions that do not mention members, a shared entry is invalid.
const encodingShared = EncodingVersion | 0x40

// BeginShared appends the header of a shared entry to dst, which must be empty. It gets the log time and
// the Room of its first member.
func BeginShared(dst, first []byte) []byte {
	dst = append(dst, first[:HeaderBytes]...)
	dst[0] = encodingShared
	dst[offFlags] &= entryRoom
	return dst
}

// IsShared reports whether an entry has members.
func IsShared(entry []byte) bool { return len(entry) > HeaderBytes && entry[0] == encodingShared }

// Members returns the members of a shared entry. Any other entry is its own only member.
func Members(entry []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		member, rest := entry, entry[:0]
		if IsShared(entry) {
			member, rest, _ = CutBytes(entry[HeaderBytes:]) // a member that is cut short is nil, and so invalid
		}
		for yield(member) && len(rest) > 0 {
			member, rest, _ = CutBytes(rest)
		}
	}
}

// StripesOfMembers checks all members of an entry, and returns the stripes that they need.
func (a *Applier) StripesOfMembers(t *store.Table, entry []byte) (mask uint64, err error) {
	a.flushed, a.swapped = false, false // ChangedAllKeys must not tell of an earlier entry if no member is applied
	for member := range Members(entry) {
		ops, err := a.h.decode(member)
		if err != nil {
			return 0, err
		}
		stripes, _, err := a.stripes(t, ops)
		if err != nil {
			return 0, err
		}
		mask |= stripes
	}
	return mask, nil
}

// hasLongMember is MayTakeLong for a shared entry.
func hasLongMember(entry []byte) bool {
	for member := range Members(entry) {
		if MayTakeLong(member) {
			return true
		}
	}
	return false
}
