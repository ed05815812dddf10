package follow

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A Difference describes a key that differs between the source and VegaDB.
type Difference struct {
	Database int
	Key      string
	What     string

	sourceSum uint32 // checksum of the source's value; 0 if not in VegaDB
}

// Compared is the result of Compare.
type Compared struct {
	Keys        int64 // number of keys compared
	Differences []Difference
	// Busy is the number of additional keys that could not be compared because they changed too
	// often on the source.
	Busy int64
	// Missing lists everything that the Followers omitted, whether or not it was part of the
	// sample.
	Missing []Omission
}

const (
	compareBatch = 128
	// VegaDB receives each write slightly later than the source, so a key counts as different only
	// if it differs in this many consecutive attempts.
	compareAttempts = 40
	comparePause    = 50 * time.Millisecond
	maxDifferences  = 1000 // Compare gives up at this many
)

// comparison holds the state of one call to Compare.
type comparison struct {
	shards   []Shard
	old      []*redis.Conn
	vega     *redis.Conn
	result   Compared
	progress func(keys int64)

	// shard returns the index of the source server to compare a key against.
	shard func(key string) int

	database          int  // currently selected on all connections
	withoutReadCounts bool // see omitsReadCounts
}

// Compare checks that keys have the same values and expiration times on the source (the Redis
// servers being migrated) and in VegaDB. Both sides may be changing, so a key that differs is
// compared again several times before it is reported.
//
// Compare checks up to sample keys from each source server. If sample is 0, it compares all keys,
// including any that exist only in VegaDB. It calls progress with the number of keys compared so
// far.
func Compare(
	ctx context.Context, shards []Shard, target redis.Server, sample int, progress func(keys int64),
) (Compared, error) {
	c := &comparison{shards: shards, progress: progress}
	var err error
	c.vega, err = target.Dial(ctx)
	if err != nil {
		return c.result, err
	}
	defer c.vega.Close()
	for i := range shards {
		old, err := shards[i].Server.Dial(ctx)
		if err != nil {
			return c.result, err
		}
		defer old.Close()
		c.old = append(c.old, old)
		info, err := old.Do("INFO", "server")
		if err != nil {
			return c.result, err
		}
		c.withoutReadCounts = c.withoutReadCounts || omitsReadCounts(info.Bulk)
		state, err := c.vega.Do("GET", StateKey(&shards[i].Server))
		if err != nil {
			return c.result, err
		}
		// There is no state to parse after a plain load or a switch-over.
		s, _ := parseState(string(state.Bulk))
		c.result.Missing = append(c.result.Missing, s.omitted...)
	}
	for i := range shards {
		c.shard = func(string) int { return i }
		if err := c.compareSide(c.old[i], sample, c.compareKeys); err != nil {
			return c.result, err
		}
	}
	if sample == 0 {
		c.shard = c.shardOf
		err = c.compareSide(c.vega, 0, c.compareExtra)
	}
	return c.result, err
}

// omitsReadCounts reports whether a server fails to replicate the entries-read counter of consumer
// groups. Redis 7.0 and 7.2 replicate XREADGROUP as XCLAIM, which does not update the counter. The
// Valkey version takes precedence, because later Valkey releases still report themselves as Redis
// 7.2.
func omitsReadCounts(info []byte) bool {
	version := cmp.Or(infoField(info, "valkey_version"), infoField(info, "redis_version"))
	return strings.HasPrefix(version, "7.0.") || strings.HasPrefix(version, "7.2.")
}

// ignoreUnreplicated adjusts the stream old to match vega in the details that the source does not
// replicate. A regular Redis replica would differ from its primary in the same ways.
func (c *comparison) ignoreUnreplicated(old, vega *rdb.Stream) {
	if old.Uncounted {
		old.Added = vega.Added
		old.MaxDeleted = vega.MaxDeleted
	}
	for i := range old.Groups {
		g := &old.Groups[i]
		at := slices.IndexFunc(vega.Groups, func(h rdb.Group) bool { return bytes.Equal(g.Name, h.Name) })
		if at < 0 {
			continue
		}
		h := &vega.Groups[at]
		if old.Uncounted || c.withoutReadCounts {
			g.Read = h.Read
		}
		// When a consumer rereads its pending entries, their delivery counts and times are updated
		// only on the primary.
		for j := range min(len(g.Pending), len(h.Pending)) {
			if p, q := &g.Pending[j], &h.Pending[j]; p.Count > q.Count && p.Delivered >= q.Delivered {
				p.Count = q.Count
				p.Delivered = q.Delivered
			}
		}
	}
}

// shardOf returns the index of the source server that owns a key's slot.
func (c *comparison) shardOf(key string) int {
	for i := range c.shards {
		if c.shards[i].Slots == nil || covers(c.shards[i].Slots, databaseKey{key: key}.slot()) {
			return i
		}
	}
	return 0
}

// compareSide compares the keys stored on the server from, one database at a time. It passes all
// keys to compare, or compares a random sample if there are more than sample keys.
func (c *comparison) compareSide(from *redis.Conn, sample int, compare func(keys []string) error) error {
	info, err := from.Do("INFO", "keyspace")
	if err != nil {
		return err
	}
	sizes, total, outOfRange := parseKeyspace(info.Bulk)
	c.result.Missing = append(c.result.Missing, outOfRange...)
	for db, size := range sizes {
		if size == 0 {
			continue
		}
		if err := c.selectDB(db); err != nil {
			return err
		}
		if sample == 0 || total <= int64(sample) {
			err = from.Scan(func(keys []string) error { return compare(slices.DeleteFunc(keys, isState)) })
		} else {
			// Give each database a share of the sample in proportion to its size, rounded up.
			err = c.compareRandom(from, int((int64(sample)*size+total-1)/total))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// selectDB selects a database on all connections. This fails for a source cluster unless it runs
// Valkey 9, the only one with multiple databases in cluster mode.
func (c *comparison) selectDB(db int) error {
	if db == c.database {
		return nil
	}
	for _, conn := range append([]*redis.Conn{c.vega}, c.old...) {
		if _, err := conn.Do("SELECT", strconv.Itoa(db)); err != nil {
			return fmt.Errorf("select database %d, which has keys on one side: %w", db, err)
		}
	}
	c.database = db
	return nil
}

// parseKeyspace parses the key count of each database from INFO keyspace. Nonempty databases that
// are out of range for VegaDB are returned in outOfRange. A Follower cannot always detect them,
// because MOVE and COPY can write to them without a SELECT.
func parseKeyspace(info []byte) (sizes [database.Count]int64, total int64, outOfRange []Omission) {
	for line := range strings.Lines(string(info)) {
		var db uint
		var keys int64
		switch n, _ := fmt.Sscanf(line, "db%d:keys=%d", &db, &keys); {
		case n < 2:
		case db < database.Count:
			sizes[db] = keys
			total += keys
		case keys > 0:
			outOfRange = append(outOfRange,
				omissionf("database %d has %d keys, but VegaDB supports only databases 0 to %d",
					db, keys, database.Count-1))
		}
	}
	return sizes, total, outOfRange
}

// compareRandom picks n random keys and compares each distinct key once.
func (c *comparison) compareRandom(from *redis.Conn, n int) error {
	seen := make(map[string]bool)
	for ; n > 0; n -= compareBatch {
		keys, err := from.RandomKeys(min(n, compareBatch), seen)
		if err != nil {
			return err
		}
		if err := c.compareKeys(slices.DeleteFunc(keys, isState)); err != nil {
			return err
		}
	}
	return nil
}

// compareExtra compares the keys found in VegaDB that do not exist on the source. All other keys
// have already been compared.
func (c *comparison) compareExtra(keys []string) error {
	for _, key := range keys {
		c.old[c.shard(key)].Send("PTTL", key)
	}
	var extra []string
	for _, key := range keys {
		ttl, err := c.old[c.shard(key)].AwaitReply()
		if err != nil {
			return err
		}
		if missing := ttl.N == -2; missing {
			extra = append(extra, key)
		}
	}
	return c.compareKeys(extra)
}

// compareKeys compares keys in batches and adds any persistent differences to the result.
func (c *comparison) compareKeys(keys []string) error {
	// Skip keys that a primary stores in another primary's slot, since no client can read them.
	keys = slices.DeleteFunc(keys, func(key string) bool { return c.shard(key) != c.shardOf(key) })
	c.result.Keys += int64(len(keys))
	c.progress(c.result.Keys)
	for batch := range slices.Chunk(keys, compareBatch) {
		if err := c.compareUntilEqual(batch); err != nil {
			return err
		}
		if len(c.result.Differences) >= maxDifferences {
			return fmt.Errorf("more than %d keys are different", maxDifferences)
		}
	}
	return nil
}

// compareUntilEqual repeatedly compares a batch of keys, dropping each key as soon as it matches. A
// key that never matches is reported as a difference, or counted as busy if its value on the source
// kept changing.
func (c *comparison) compareUntilEqual(keys []string) error {
	last := map[string]uint32{}
	changes := map[string]int{}
	for attempt := 1; ; attempt++ {
		different, err := c.compareOnce(keys)
		if err != nil || len(different) == 0 {
			return err
		}
		keys = nil
		for _, d := range different {
			keys = append(keys, d.Key)
			if last[d.Key] != d.sourceSum {
				changes[d.Key]++
			}
			last[d.Key] = d.sourceSum
		}
		if attempt < compareAttempts {
			time.Sleep(comparePause)
			continue
		}
		for _, d := range different {
			// If the source's value changed in most attempts, replication lag may explain the
			// mismatch.
			if changes[d.Key] > compareAttempts*3/4 {
				c.result.Keys--
				c.result.Busy++
			} else {
				c.result.Differences = append(c.result.Differences, d)
			}
		}
		return nil
	}
}

// compareOnce compares each key a single time and returns the differences.
func (c *comparison) compareOnce(keys []string) (different []Difference, err error) {
	for _, key := range keys {
		for _, conn := range []*redis.Conn{c.old[c.shard(key)], c.vega} {
			conn.Send("DUMP", key)
			conn.Send("PTTL", key)
		}
	}
	now := time.Now()
	for _, key := range keys {
		old, err := c.old[c.shard(key)].AwaitReplies(2)
		if err != nil {
			return nil, err
		}
		vega, err := c.vega.AwaitReplies(2)
		if err != nil {
			return nil, err
		}
		if what := c.differs(old, vega, time.Since(now)); what != "" {
			d := Difference{Database: c.database, Key: key, What: what}
			if !vega[0].Null {
				d.sourceSum = crc32.ChecksumIEEE(old[0].Bulk)
			}
			different = append(different, d)
		}
	}
	return different, nil
}

// differs compares the DUMP and PTTL replies from the source with those from VegaDB. It returns a
// description of the difference, or "" if they match. The TTLs may differ by elapsed, the time that
// it took to read them.
func (c *comparison) differs(old, vega []resp.Value, elapsed time.Duration) string {
	switch {
	case old[0].Null && vega[0].Null:
		return ""
	case vega[0].Null:
		return "missing in VegaDB"
	case old[0].Null:
		return "only in VegaDB"
	}
	const margin = 100 // in ms; allows for clock skew
	if diff := old[1].N - vega[1].N; max(diff, -diff) > margin+elapsed.Milliseconds() {
		return fmt.Sprintf("its time to live is %d ms, but %d ms in VegaDB", old[1].N, vega[1].N)
	}
	// Equal values can have different DUMP encodings, so payloads that differ are decoded and
	// compared again.
	if string(old[0].Bulk) == string(vega[0].Bulk) {
		return ""
	}
	a, err := rdb.Restore(old[0].Bulk)
	if err != nil {
		return err.Error()
	}
	b, err := rdb.Restore(vega[0].Bulk)
	if err == nil && a.Stream != nil && b.Stream != nil {
		c.ignoreUnreplicated(a.Stream, b.Stream)
	}
	switch {
	case err != nil:
		return err.Error()
	case a.Type != b.Type:
		return "its type is different"
	case !types.Table().Equal(a, b):
		return "its value is different"
	}
	return ""
}
