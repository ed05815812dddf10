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

// Difference is a key that is not the same on both sides.
type Difference struct {
	Database int
	Key      string
	What     string

	old uint32 // checksum of the old server's value; 0: VegaDB lacks the key
}

// Compared is the result of Compare.
type Compared struct {
	Keys        int64 // that were compared
	Differences []Difference
	// Busy counts other keys, which the old server changed so often that they could not be compared.
	Busy int64
	// Missing is what the Followers have left out, whether it is in the sample or not.
	Missing []Omission
}

const (
	compareBatch = 128
	// A key is different only if it stays so: VegaDB gets each write a little later.
	compareAttempts = 40
	comparePause    = 50 * time.Millisecond
	maxDifferences  = 1000 // then Compare ends
)

// comparison is the state of one call of Compare.
type comparison struct {
	shards []Shard
	old    []*redis.Conn
	vega   *redis.Conn
	result Compared
	tell   func(keys int64)

	// shard returns the old server that has a key of the side that is being compared.
	shard func(key string) int

	database          int  // that all connections have selected
	withoutReadCounts bool // see omitsReadCounts
}

// Compare compares values and expiry on both sides: up to sample keys of each old server, or all
// keys of both sides if it is 0. tell receives the number of keys so far.
func Compare(
	ctx context.Context, shards []Shard, target redis.Server, sample int, tell func(keys int64),
) (Compared, error) {
	c := &comparison{shards: shards, tell: tell}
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
		s, _ := parseState(string(state.Bulk)) // there is none after a load or a switch-over
		c.result.Missing = append(c.result.Missing, s.omitted...)
	}
	for i := range shards {
		c.shard = func(string) int { return i }
		if err := c.side(c.old[i], sample, c.keys); err != nil {
			return c.result, err
		}
	}
	if sample == 0 {
		c.shard = c.shardOf
		err = c.side(c.vega, 0, c.additional)
	}
	return c.result, err
}

// omitsReadCounts reports whether a server does not send the counter entries-read of consumer
// groups to its replicas. Redis 7.0 and 7.2 send XREADGROUP as XCLAIM, which does not change the
// counter. Later versions of Valkey call themselves Redis 7.2, too.
func omitsReadCounts(info []byte) bool {
	version := cmp.Or(infoField(info, "valkey_version"), infoField(info, "redis_version"))
	return strings.HasPrefix(version, "7.0.") || strings.HasPrefix(version, "7.2.")
}

// forgetUnreplicated removes those differences from two streams that a replica of the old server has, too.
func (c *comparison) forgetUnreplicated(old, vega *rdb.Stream) {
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
		// A consumer that reads its pending entries again changes them only on the primary.
		for j := range min(len(g.Pending), len(h.Pending)) {
			if p, q := &g.Pending[j], &h.Pending[j]; p.Count > q.Count && p.Delivered >= q.Delivered {
				p.Count = q.Count
				p.Delivered = q.Delivered
			}
		}
	}
}

// shardOf returns the old server that has a key.
func (c *comparison) shardOf(key string) int {
	for i := range c.shards {
		if c.shards[i].Slots == nil || covers(c.shards[i].Slots, databaseKey{key: key}.slot()) {
			return i
		}
	}
	return 0
}

// side passes keys that one side has to compare, one database after the other.
func (c *comparison) side(from *redis.Conn, sample int, compare func(keys []string) error) error {
	info, err := from.Do("INFO", "keyspace")
	if err != nil {
		return err
	}
	sizes, total, further := databases(info.Bulk)
	c.result.Missing = append(c.result.Missing, further...)
	for db, size := range sizes {
		if size == 0 {
			continue
		}
		if err := c.choose(db); err != nil {
			return err
		}
		if sample == 0 || total <= int64(sample) {
			err = from.Scan(func(keys []string) error { return compare(slices.DeleteFunc(keys, isState)) })
		} else {
			err = c.some(from, int((int64(sample)*size+total-1)/total))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// choose selects a database on both sides. Of all clusters, only those of Valkey 9 have several.
func (c *comparison) choose(db int) error {
	if db == c.database {
		return nil
	}
	for _, conn := range append([]*redis.Conn{c.vega}, c.old...) {
		if _, err := conn.Do("SELECT", strconv.Itoa(db)); err != nil {
			return fmt.Errorf("database %d has keys on one side: %w", db, err)
		}
	}
	c.database = db
	return nil
}

// databases reads the number of keys of each database from INFO keyspace. further has the databases that
// VegaDB lacks. MOVE and COPY fill them without a SELECT that a Follower would notice.
func databases(info []byte) (sizes [database.Count]int64, total int64, further []Omission) {
	for line := range strings.Lines(string(info)) {
		var db uint
		var keys int64
		switch n, _ := fmt.Sscanf(line, "db%d:keys=%d", &db, &keys); {
		case n < 2:
		case db < database.Count:
			sizes[db] = keys
			total += keys
		case keys > 0:
			further = append(further, omissionf("database %d has %d keys, and VegaDB has the databases 0 to %d",
				db, keys, database.Count-1))
		}
	}
	return sizes, total, further
}

// some draws n random keys, and compares each different one once.
func (c *comparison) some(from *redis.Conn, n int) error {
	seen := make(map[string]bool)
	for ; n > 0; n -= compareBatch {
		keys, err := from.RandomKeys(min(n, compareBatch), seen)
		if err != nil {
			return err
		}
		if err := c.keys(slices.DeleteFunc(keys, isState)); err != nil {
			return err
		}
	}
	return nil
}

// additional compares those keys of VegaDB that the old servers do not have. The others were compared before.
func (c *comparison) additional(keys []string) error {
	for _, key := range keys {
		c.old[c.shard(key)].Send("PTTL", key)
	}
	var only []string
	for _, key := range keys {
		ttl, err := c.old[c.shard(key)].Answer()
		if err != nil {
			return err
		}
		if missing := ttl.N == -2; missing {
			only = append(only, key)
		}
	}
	return c.keys(only)
}

// keys compares keys until they are equal, or have been different for too long.
func (c *comparison) keys(keys []string) error {
	// No client can read a key that a primary has in the slot of another one.
	keys = slices.DeleteFunc(keys, func(key string) bool { return c.shard(key) != c.shardOf(key) })
	c.result.Keys += int64(len(keys))
	c.tell(c.result.Keys)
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

// compareUntilEqual compares a batch of keys again and again, and adds those that are never equal to the result.
func (c *comparison) compareUntilEqual(keys []string) error {
	last := map[string]uint32{}
	changes := map[string]int{}
	for attempt := 1; ; attempt++ {
		different, err := c.batch(keys)
		if err != nil || len(different) == 0 {
			return err
		}
		keys = nil
		for _, d := range different {
			keys = append(keys, d.Key)
			if last[d.Key] != d.old {
				changes[d.Key]++
			}
			last[d.Key] = d.old
		}
		if attempt < compareAttempts {
			time.Sleep(comparePause)
			continue
		}
		for _, d := range different {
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

// batch compares keys once.
func (c *comparison) batch(keys []string) (different []Difference, err error) {
	for _, key := range keys {
		for _, conn := range []*redis.Conn{c.old[c.shard(key)], c.vega} {
			conn.Send("DUMP", key)
			conn.Send("PTTL", key)
		}
	}
	now := time.Now()
	for _, key := range keys {
		old, err := c.old[c.shard(key)].Answers(2)
		if err != nil {
			return nil, err
		}
		vega, err := c.vega.Answers(2)
		if err != nil {
			return nil, err
		}
		if what := c.differs(old, vega, time.Since(now)); what != "" {
			d := Difference{Database: c.database, Key: key, What: what}
			if !vega[0].Null {
				d.old = crc32.ChecksumIEEE(old[0].Bulk)
			}
			different = append(different, d)
		}
	}
	return different, nil
}

// differs describes what is different between the old server's and VegaDB's value and time to live,
// which were read within a time.
func (c *comparison) differs(old, vega []resp.Value, within time.Duration) string {
	switch {
	case old[0].Null && vega[0].Null:
		return ""
	case vega[0].Null:
		return "missing in VegaDB"
	case old[0].Null:
		return "only in VegaDB"
	}
	const margin = 100 // ms, for different clocks
	if apart := old[1].N - vega[1].N; max(apart, -apart) > margin+within.Milliseconds() {
		return fmt.Sprintf("its time to live is %d ms, and %d ms in VegaDB", old[1].N, vega[1].N)
	}
	if string(old[0].Bulk) == string(vega[0].Bulk) {
		return ""
	}
	a, err := rdb.Restore(old[0].Bulk)
	if err != nil {
		return err.Error()
	}
	b, err := rdb.Restore(vega[0].Bulk)
	if err == nil && a.Stream != nil && b.Stream != nil {
		c.forgetUnreplicated(a.Stream, b.Stream)
	}
	switch {
	case err != nil:
		return err.Error()
	case a.Type != b.Type:
		return "it has another type"
	case !types.Table().Equal(a, b):
		return "its value is different"
	}
	return ""
}
