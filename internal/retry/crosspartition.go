package retry

import (
	"hash/crc32"
	"sync/atomic"
	"time"
)

// CrossPartitionTTL is how long the client keeps sending a script directly to the coordinator after
// a call of that script needed it. The coordinator is the node that executes requests whose keys
// span several partitions.
const CrossPartitionTTL = time.Minute

// CrossPartitionScripts is a cache of the scripts that recently accessed keys in several partitions
// without declaring them. Later calls of such a script go straight to the coordinator instead of
// first trying the leader of the script's first key.
//
// The cache is a fixed-size hash table in which colliding scripts overwrite each other. That is
// acceptable because a wrong result only adds latency. The zero value is ready to use, and the
// methods are safe for concurrent use.
type CrossPartitionScripts struct {
	// latestExpiry is the expiration time of the newest entry, in Unix seconds.
	latestExpiry atomic.Int64
	// Each entry packs a script's checksum into its high 32 bits and its expiration time, in Unix
	// seconds, into its low 32 bits.
	entries [512]atomic.Uint64
}

// Add caches a script for CrossPartitionTTL. The name is the script's source, its digest, or a
// function name.
func (c *CrossPartitionScripts) Add(name []byte, nowMs int64) {
	sum := crc32.ChecksumIEEE(name)
	expiry := (nowMs + CrossPartitionTTL.Milliseconds()) / 1000
	c.entries[int(sum%uint32(len(c.entries)))].Store(uint64(sum)<<32 | uint64(uint32(expiry)))
	c.latestExpiry.Store(expiry)
}

// Has reports whether the script is in the cache and has not expired.
func (c *CrossPartitionScripts) Has(name []byte, nowMs int64) bool {
	now := nowMs / 1000
	// If every entry has expired, skip the checksum, which may cover a whole script.
	if now >= c.latestExpiry.Load() {
		return false
	}
	sum := crc32.ChecksumIEEE(name)
	entry := c.entries[int(sum%uint32(len(c.entries)))].Load()
	return uint32(entry>>32) == sum && uint32(now) < uint32(entry)
}
