package command

import (
	"slices"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Commit builds the log entry that commits scripts or transactions which the leader has executed
// optimistically on copies of their keys; see docs/design/scripts.md. The entry is a sequence of ops
// (individual operations) in a fixed order:
//
//   - Check ops, which hold the version that each key had when it was copied. A key's version is
//     the log index of its last write.
//   - Once ops, which hold a client request's idempotency key (a Session) and its reply.
//   - A time op, which makes the writes check expiry as of the time at which they first ran.
//   - The writes themselves.
//
// The ops are executed only if none of the keys has changed since it was copied, and none of the
// client requests has been executed before. Otherwise, every op reports VersionMismatch.
//
//	c := command.NewCommit(limit, clusterVersion)
//	c.Check(key, version)      // for each key that was read or written
//	c.Once(session, reply)     // for each script that its client may retry
//	c.Execute(now, ops, count) // last
type Commit struct {
	entry []byte
	count int
}

// NewCommit returns an empty Commit. maxValue is the maximum size of a value that its ops may
// build; see SetValueLimit. v must be the cluster version under which the ops were executed on the
// copies; otherwise the replicas could compute different results.
func NewCommit(maxValue int64, v clusterversion.Version) *Commit {
	c := &Commit{entry: Begin(nil)}
	SetValueLimit(c.entry, maxValue)
	SetVersion(c.entry, v)
	return c
}

// Grow reserves capacity for n more bytes, so that a large entry needs only one allocation.
func (c *Commit) Grow(n int) { c.entry = slices.Grow(c.entry, n) }

// Check makes the commit conditional on key still having the given version. Version 0 requires the
// key to be absent.
func (c *Commit) Check(key []byte, version uint64) {
	c.entry = AppendCheck(c.entry, key, version)
	c.count++
}

// Once makes the commit conditional on the Raft group not having executed the client write
// identified by s before. If the commit succeeds, the group stores the RESP reply so that it can be
// returned to a retry.
//
// A large reply is compressed, because sending it to every replica and writing it to their logs can
// cost several times as much as the request itself.
func (c *Commit) Once(s Session, reply []byte) {
	SetOnce(c.entry)
	c.count++
	// MayBeFollowed must be able to read an error.
	if CompressesReply(len(reply)) && reply[0] != '-' {
		size := compression.EncodeBufferLen(len(reply))
		buffer := buffers.Get(size)[:size]
		defer buffers.Put(buffer)
		block := compression.Try(func(dst []byte) []byte { return s2.Encode(dst, reply) }, buffer)
		if block != nil && compression.SavesEnough(len(block), len(reply)) {
			flagsAt := len(c.entry) + 1
			c.entry = AppendOnce(c.entry, s, block)
			c.entry[flagsAt] |= byte(onceCompressed)
			return
		}
	}
	c.entry = AppendOnce(c.entry, s, reply)
}

// maxCompressedReply limits the memory that a replica needs for a reply beyond the size of its entry.
const maxCompressedReply = 4 << 20

// CompressesReply reports whether Commit.Once tries to compress a reply of the given size.
func CompressesReply(bytes int) bool { return bytes >= 16<<10 && bytes <= maxCompressedReply }

// Decompress calls use with r, after converting a ResultCompressed to a ResultReply. The result is
// valid only during that call. A reply that cannot be decompressed counts as omitted.
func Decompress(r *Result, use func(*Result)) {
	if r.Kind != ResultCompressed {
		use(r)
		return
	}
	if size, err := s2.DecodedLen(r.Bytes); err == nil && size <= maxCompressedReply {
		buffer := buffers.Get(size)[:size]
		defer buffers.Put(buffer)
		if reply, err := s2.Decode(buffer, r.Bytes); err == nil {
			use(&Result{Kind: ResultReply, Bytes: reply})
			return
		}
	}
	use(&Result{Status: wire.UnknownOutcome, Kind: ResultOmitted})
}

// Execute appends count encoded ops, given without an entry header. now is the time, in Unix
// milliseconds, at which they were executed on the copies.
func (c *Commit) Execute(now int64, ops []byte, count int) {
	c.entry = append(AppendTime(c.entry, now), ops...)
	c.count += 1 + count
	SetCount(c.entry, c.count)
}

// Entry returns the finished entry. It must be called after Execute.
func (c *Commit) Entry() []byte { return c.entry }

// IsCommit reports whether a valid entry was built by a Commit. It recognizes such an entry by the
// time op that follows its check and once ops.
func (t *Table) IsCommit(entry []byte) bool {
	h, ops, err := decodeHeader(entry)
	o := op{commands: t}
	for i := uint32(0); i < h.count && err == nil; i++ {
		ops, err = o.decode(ops)
		if o.code != opCheck && o.code != opOnce {
			return o.code == opTime
		}
	}
	return false
}
