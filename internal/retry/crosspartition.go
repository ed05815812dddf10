package retry

import (
	"hash/crc32"
	"sync/atomic"
	"time"
)

// CrossPartitionTTL is how long a script goes directly to the coordinator after it has needed it.
const CrossPartitionTTL = time.Minute

// CrossPartitionScripts remembers the scripts that have used keys of several partitions without declaring
// them. Their next calls skip the attempt at the leader of their first key. A wrong answer costs only
// time, so two scripts may share a place. The zero value is ready to use. It is safe for concurrent use.
type CrossPartitionScripts struct {
	latestEnd atomic.Int64 // of all places, in unix seconds
	// A place has the checksum of a script in its high half, and its end in unix seconds in the low half.
	places [512]atomic.Uint64
}

// Add remembers a script for CrossPartitionTTL. name is its source, its digest or the name of its function.
func (c *CrossPartitionScripts) Add(name []byte, nowMs int64) {
	sum := crc32.ChecksumIEEE(name)
	end := (nowMs + CrossPartitionTTL.Milliseconds()) / 1000
	c.places[int(sum%uint32(len(c.places)))].Store(uint64(sum)<<32 | uint64(uint32(end)))
	c.latestEnd.Store(end)
}

// Has reports whether a script is remembered.
func (c *CrossPartitionScripts) Has(name []byte, nowMs int64) bool {
	now := nowMs / 1000
	if now >= c.latestEnd.Load() {
		return false
	}
	sum := crc32.ChecksumIEEE(name)
	place := c.places[int(sum%uint32(len(c.places)))].Load()
	return uint32(place>>32) == sum && uint32(now) < uint32(place)
}
