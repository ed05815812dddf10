package wire

import "time"

// VersionOffset is what a cluster adds to a log index before a client sees it, as the version of a key or as a
// place in a watch. Logs, tables and files have only indexes.
//
// The offset is 0 until the cluster takes over the data of another one, whose log has had other indexes. A
// higher offset then lets all versions go on rising, so a version stays a valid fencing token. See decision 0086.
type VersionOffset uint64

const (
	// MaxVersionOffset leaves room below 2^53, up to which the numbers of Lua and JavaScript are exact.
	MaxVersionOffset = 1 << 52
	// VersionMargin is the least distance between the known versions of old data and the new ones.
	VersionMargin = 1_000_000_000

	// entriesPerMs is more than a partition can add to its log.
	entriesPerMs = 1000
	// longestAge limits what a wrong clock or a missing time can add to an offset.
	longestAge = 365 * 24 * time.Hour
	// noIndex is the index of no log entry.
	noIndex = 1 << 61
)

// Version returns the version for a log index. 0, which stands for an absent key, stays.
func (o VersionOffset) Version(index uint64) uint64 {
	if index == 0 {
		return 0
	}
	return index + uint64(o)
}

// Index is the opposite of Version. A version from before the offset matches no entry.
func (o VersionOffset) Index(version uint64) uint64 {
	switch {
	case version == 0:
		return 0
	case version <= uint64(o):
		return noIndex
	}
	return version - uint64(o)
}

// Next returns the offset for a cluster that takes over from one with the offset o. The highest index of that
// cluster is known from some time ago, and it may have gone on writing since. So the margin grows with the age.
// This also puts a second restore of a backup above the first one.
func (o VersionOffset) Next(index uint64, age time.Duration) VersionOffset {
	since := min(max(age, 0), longestAge).Milliseconds() * entriesPerMs
	return o + VersionOffset(index) + VersionMargin + VersionOffset(since)
}
