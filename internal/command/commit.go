package command

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// Commit builds the entry with which scripts or transactions take effect that the leader has
// executed on copies of their keys: see docs/decisions/0033. Its operations are executed only if
// all keys are still as they were copied, and no write of a session was executed before. Otherwise
// the result of each is VersionMismatch.
//
//	c := command.NewCommit(limit, clusterVersion)
//	c.Check(key, version)      // for each key that was read or written
//	c.Once(session, reply)     // for each script that its client may repeat
//	c.Execute(now, ops, count) // at the end
type Commit struct {
	entry []byte
	count int
}

// NewCommit returns an empty Commit. For maxValue see SetValueLimit. v must be the version at which
// the ops were executed on the copies, or the replicas could get other results.
func NewCommit(maxValue int64, v clusterversion.Version) *Commit {
	c := &Commit{entry: Begin(nil)}
	SetValueLimit(c.entry, maxValue)
	SetVersion(c.entry, v)
	return c
}

// Grow makes room for n more bytes, so that a large entry is allocated only once.
func (c *Commit) Grow(n int) { c.entry = slices.Grow(c.entry, n) }

// Check requires that key still has a version; 0: that it is absent.
func (c *Commit) Check(key []byte, version uint64) {
	c.entry = AppendCheck(c.entry, key, version)
	c.count++
}

// Once requires that the group has not executed this write of a session. It remembers the reply,
// which is in RESP.
func (c *Commit) Once(s Session, reply []byte) {
	SetOnce(c.entry)
	c.entry = AppendOnce(c.entry, s, reply)
	c.count++
}

// Execute adds operations, without a header, that had their results at time now, in unix ms.
func (c *Commit) Execute(now int64, ops []byte, count int) {
	c.entry = append(AppendTime(c.entry, now), ops...)
	c.count += 1 + count
	SetCount(c.entry, c.count)
}

// Entry returns the entry. Execute must have been called.
func (c *Commit) Entry() []byte { return c.entry }

// IsCommit reports whether a valid entry was built by a Commit.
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
