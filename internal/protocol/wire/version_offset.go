package wire

import "time"

// VersionOffset is the number that a cluster adds to a Raft log index before exposing it to clients
// as a key version or a watch position. A key's version is the index of the entry that last wrote
// it, plus the offset. Logs, tables and files store only the plain indexes.
//
// The offset is 0 until the cluster takes over another cluster's data, through a restore or the
// promotion of a standby (a cluster that replicates another). The two clusters' log indexes are
// unrelated, so the new cluster chooses an offset that is high enough for every version to keep
// increasing. For example, without an offset, a key at version 5000 that is restored by log entry
// 12 would drop to version 12. With an offset, versions remain valid fencing tokens, by which a
// service can reject the outdated holder of a lock. See docs/design/recovery.md.
type VersionOffset uint64

const (
	// MaxVersionOffset is the largest allowed offset. It keeps versions below 2^53, the limit up to
	// which Lua and JavaScript represent integers exactly.
	MaxVersionOffset = 1 << 52
	// VersionMargin is the minimum gap between the highest known version of the old data and the
	// first new version.
	VersionMargin = 1_000_000_000

	// entriesPerMs is an upper bound on the number of entries that a partition can append to its
	// log in one millisecond.
	entriesPerMs = 1000
	// maxAge caps the age passed to Next, so that a wrong clock or a missing timestamp cannot
	// inflate the offset without bound.
	maxAge = 365 * 24 * time.Hour
	// noIndex is an index that no log entry ever has.
	noIndex = 1 << 61
)

// Version returns the client-visible version for a log index. Index 0, which represents a missing
// key, maps to version 0.
func (o VersionOffset) Version(index uint64) uint64 {
	if index == 0 {
		return 0
	}
	return index + uint64(o)
}

// Index is the inverse of Version. For a version that was issued before the offset took effect, it
// returns an index that matches no entry.
func (o VersionOffset) Index(version uint64) uint64 {
	switch {
	case version == 0:
		return 0
	case version <= uint64(o):
		return noIndex
	}
	return version - uint64(o)
}

// Next returns the offset for a cluster that takes over from a cluster with offset o. index is the
// old cluster's highest known log index, and age is how long ago it was observed. The old cluster
// may have continued to write since then, so the safety margin grows with age. As a side effect,
// restoring the same backup a second time yields higher versions than the first restore did.
func (o VersionOffset) Next(index uint64, age time.Duration) VersionOffset {
	unseenEntries := min(max(age, 0), maxAge).Milliseconds() * entriesPerMs
	return o + VersionOffset(index) + VersionMargin + VersionOffset(unseenEntries)
}
