package wire

// VersionOffset is the number that a cluster adds to a Raft log index before exposing it to clients
// as a key version or a watch position. A key's version is the index of the entry that last wrote
// it, plus the offset. Logs, tables and files store only the plain indexes.
//
// The offset is 0 until the cluster takes over data from a copy, for example through a restore, a
// recovery or the promotion of a standby (a cluster that replicates another). The new log's indexes
// say nothing about the versions that clients have seen, so the cluster chooses an offset that is
// high enough for every version to keep increasing (see VersionMark). For example, without an
// offset, a key at version 5000 that is restored by log entry 12 would drop to version 12. With an
// offset, versions remain valid fencing tokens, by which a service can reject the outdated holder
// of a lock. See docs/design/recovery.md.
type VersionOffset uint64

const (
	// MaxVersionOffset is the largest allowed offset. It keeps versions below 2^53, the limit up to
	// which Lua and JavaScript represent integers exactly.
	MaxVersionOffset = 1 << 52
	// VersionMargin is the gap between the highest known version and the next offset, if nothing
	// tells how many versions have been issued since.
	VersionMargin = 1_000_000_000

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
