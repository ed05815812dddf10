package follow

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// Difference is a key that is not the same on both sides.
type Difference struct {
	Database int
	Key      string
	What     string
}

// Compared is the result of Compare.
type Compared struct {
	Keys        int64 // that were compared
	Differences []Difference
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
	ctx    context.Context
	shards []Shard
	old    []*redis.Conn
	vega   *redis.Conn
	result Compared
	tell   func(keys int64)

	withoutReadCounts bool // see omitsReadCounts
}

// Compare compares values and expiry on both sides: up to sample keys of each old server, or all keys of both sides if it is 0. tell receives the
// number of keys so far.
func Compare(ctx context.Context, shards []Shard, target redis.Server, sample int, tell func(keys int64)) (Compared, error) {
	c := &comparison{ctx: ctx, shards: shards, tell: tell}
	var err error
	if c.vega, err = target.Dial(ctx); err != nil {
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
		c.withoutReadCounts = c.withoutReadCounts || omitsReadCounts(string(info.Bulk))
	}
	for i := range shards {
		if err := c.side(c.old[i], sample, func(string) int { return i }, c.keys); err != nil {
			return c.result, err
		}
	}
	if sample == 0 {
		err = c.side(c.vega, 0, c.shardOf, c.additional)
	}
	return c.result, err
}

// omitsReadCounts reports whether a server does not send the counter entries-read of consumer groups to its replicas. Redis 7.0 and 7.2 send XREADGROUP
// as XCLAIM, which does not change the counter. Valkey calls itself 7.2, too.
func omitsReadCounts(info string) bool {
	return (strings.Contains(info, "redis_version:7.0.") || strings.Contains(info, "redis_version:7.2.")) && !strings.Contains(info, "valkey_version:")
}

// forgetReadCounts removes these counters from a value.
func forgetReadCounts(v *rdb.Value) {
	for i := 0; v.Stream != nil && i < len(v.Stream.Groups); i++ {
		v.Stream.Groups[i].Read = -1
	}
}

// shardOf returns the old server that has a key.
func (c *comparison) shardOf(key string) int {
	for i := range c.shards {
		if c.shards[i].Slots == nil || covers(c.shards[i].Slots, ring.Slot([]byte(key))) {
			return i
		}
	}
	return 0
}

// compare compares keys of a database. shard returns the old server that has a key.
type compare func(db int, keys []string, shard func(key string) int) error

// side compares keys that one side has.
func (c *comparison) side(from *redis.Conn, sample int, shard func(key string) int, these compare) error {
	info, err := from.Do("INFO", "keyspace")
	if err != nil {
		return err
	}
	sizes, total := databases(string(info.Bulk))
	for db, size := range sizes {
		if size == 0 {
			continue
		}
		for _, conn := range append([]*redis.Conn{c.vega}, c.old...) {
			if len(c.shards) > 1 && conn != c.vega {
				continue // a cluster has only one database
			}
			if _, err := conn.Do("SELECT", strconv.Itoa(db)); err != nil {
				return err
			}
		}
		if sample == 0 || total <= int64(sample) {
			err = c.all(from, db, shard, these)
		} else {
			err = c.some(from, db, int((int64(sample)*size+total-1)/total), shard)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// databases returns the number of keys of each database.
func databases(info string) (sizes [16]int64, total int64) {
	for line := range strings.Lines(info) {
		var db int
		var keys int64
		if n, _ := fmt.Sscanf(line, "db%d:keys=%d", &db, &keys); n == 2 && db < len(sizes) {
			sizes[db] = keys
			total += keys
		}
	}
	return sizes, total
}

func (c *comparison) all(from *redis.Conn, db int, shard func(string) int, these compare) error {
	cursor := "0"
	for {
		page, err := from.Do("SCAN", cursor, "COUNT", "1000")
		if err != nil {
			return err
		}
		if len(page.Elements) != 2 {
			return fmt.Errorf("SCAN was answered with %s", page.Describe())
		}
		if err := these(db, texts(page.Elements[1].Elements), shard); err != nil {
			return err
		}
		if cursor = string(page.Elements[0].Bulk); cursor == "0" {
			return nil
		}
	}
}

// some draws n random keys, and compares each different one once.
func (c *comparison) some(from *redis.Conn, db, n int, shard func(string) int) error {
	seen := make(map[string]bool)
	for ; n > 0; n -= compareBatch {
		keys, err := from.RandomKeys(min(n, compareBatch), seen)
		if err != nil {
			return err
		}
		if err := c.keys(db, slices.DeleteFunc(keys, isState), shard); err != nil {
			return err
		}
	}
	return nil
}

func texts(values []resp.Value) (list []string) {
	for i := range values {
		if key := string(values[i].Bulk); !isState(key) {
			list = append(list, key)
		}
	}
	return list
}

// additional compares those keys of VegaDB that the old servers do not have. The others were compared before.
func (c *comparison) additional(db int, keys []string, shard func(string) int) error {
	for _, key := range keys {
		c.old[shard(key)].Send("PTTL", key)
	}
	var only []string
	for _, key := range keys {
		ttl, err := c.old[shard(key)].Answer()
		if err != nil {
			return err
		}
		if missing := ttl.N == -2; missing {
			only = append(only, key)
		}
	}
	return c.keys(db, only, shard)
}

// keys compares keys until they are equal, or have been different for too long.
func (c *comparison) keys(db int, keys []string, shard func(string) int) error {
	c.result.Keys += int64(len(keys))
	c.tell(c.result.Keys)
	for len(keys) > 0 {
		batch := keys[:min(len(keys), compareBatch)]
		keys = keys[len(batch):]
		for attempt := 1; len(batch) > 0; attempt++ {
			different, err := c.batch(db, batch, shard)
			if err != nil {
				return err
			}
			if attempt == compareAttempts {
				if c.result.Differences = append(c.result.Differences, different...); len(c.result.Differences) >= maxDifferences {
					return fmt.Errorf("more than %d keys are different", maxDifferences)
				}
				break
			}
			batch = batch[:0:0]
			for _, d := range different {
				batch = append(batch, d.Key)
			}
			if len(batch) > 0 {
				time.Sleep(comparePause)
			}
		}
	}
	return nil
}

// batch compares keys once.
func (c *comparison) batch(db int, keys []string, shard func(string) int) (different []Difference, err error) {
	for _, key := range keys {
		for _, conn := range []*redis.Conn{c.old[shard(key)], c.vega} {
			conn.Send("DUMP", key)
			conn.Send("PTTL", key)
		}
	}
	now := time.Now()
	var got [2][2]resp.Value
	for _, key := range keys {
		for i, conn := range []*redis.Conn{c.old[shard(key)], c.vega} {
			for j := range got[i] {
				if got[i][j], err = conn.Answer(); err != nil {
					return nil, err
				}
			}
		}
		if what := c.differs(&got[0], &got[1], time.Since(now)); what != "" {
			different = append(different, Difference{db, key, what})
		}
	}
	return different, nil
}

// differs says what is different between the old server's and VegaDB's value and time to live, which were read within a time.
func (c *comparison) differs(old, vega *[2]resp.Value, within time.Duration) string {
	switch {
	case old[0].Null && vega[0].Null:
		return ""
	case vega[0].Null:
		return "missing in VegaDB"
	case old[0].Null:
		return "only in VegaDB"
	}
	const margin = 100 // ms, for different clocks
	if apart := old[1].N - vega[1].N; apart > margin+within.Milliseconds() || -apart > margin+within.Milliseconds() {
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
	if err == nil && c.withoutReadCounts {
		forgetReadCounts(a)
		forgetReadCounts(b)
	}
	switch {
	case err != nil:
		return err.Error()
	case a.Type != b.Type:
		return "it has another type"
	case !a.Equal(b):
		return "its value is different"
	}
	return ""
}
