package follow

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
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

func (d Difference) String() string {
	return fmt.Sprintf("database %d, %q: %s", d.Database, d.Key, d.What)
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
	// DifferentLibraries describes each function library that differs.
	DifferentLibraries []string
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
	forSwitch         bool // see switch_compare.go
}

// Compare checks that keys have the same values and expiration times on the source (the Redis
// servers being migrated) and in VegaDB. Both sides may be changing, so a key that differs is
// compared again several times before it is reported.
//
// Compare checks up to sample keys from each source server, and looks for as many of VegaDB's keys
// on the source. Each sample includes every database. If sample is 0, it compares all keys. It
// always compares all function libraries. It calls progress with the number of keys compared so far.
func Compare(
	ctx context.Context, shards []Shard, target redis.Server, sample int, progress func(keys int64),
) (Compared, error) {
	ctx, closeConnections := context.WithCancel(ctx)
	defer closeConnections()
	c := &comparison{progress: progress}
	err := c.open(ctx, shards, target)
	if err == nil {
		err = c.compareAllKeys(sample)
	}
	for attempt := 1; err == nil; attempt++ {
		_, c.result.DifferentLibraries, err = compareLibraries(ctx, shards, &target)
		if len(c.result.DifferentLibraries) == 0 || attempt == compareAttempts {
			break
		}
		time.Sleep(comparePause)
	}
	return c.result, err
}

// open connects to both sides until ctx is done, and reads the Followers' omissions.
func (c *comparison) open(ctx context.Context, shards []Shard, target redis.Server) (err error) {
	c.shards = shards
	c.vega, err = target.Dial(ctx)
	if err != nil {
		return err
	}
	for i := range shards {
		old, err := shards[i].Server.Dial(ctx)
		if err != nil {
			return err
		}
		c.old = append(c.old, old)
		// Keep these reads from changing which keys the source evicts, if it supports that.
		if _, err := old.Do("CLIENT", "NO-TOUCH", "ON"); err != nil && !isErrorReply(err) {
			return err
		}
		info, err := old.Do("INFO", "server")
		if err != nil {
			return err
		}
		c.withoutReadCounts = c.withoutReadCounts || omitsReadCounts(info.Bulk)
		state, err := c.vega.Do("GET", StateKey(&shards[i].Server))
		if err != nil {
			return err
		}
		// There is no state to parse after a plain load or a switch-over.
		s, _ := parseState(string(state.Bulk))
		c.result.Missing = append(c.result.Missing, s.omitted...)
	}
	return nil
}

// compareAllKeys compares the keys of each source server, and then looks for keys that exist only
// in VegaDB.
func (c *comparison) compareAllKeys(sample int) error {
	for i := range c.shards {
		c.shard = func(string) int { return i }
		if err := c.compareSide(c.old[i], sample, c.compareKeys); err != nil {
			return err
		}
	}
	c.shard = c.shardOf
	return c.compareSide(c.vega, sample, c.compareExtra)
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
	sizes := parseKeyspace(info.Bulk)
	outOfRange, err := removeOutOfRange(sizes, c.vega, c.database)
	if err != nil {
		return err
	}
	c.result.Missing = append(c.result.Missing, outOfRange...)
	var total int64
	for _, size := range sizes {
		total += size
	}
	for _, db := range slices.Sorted(maps.Keys(sizes)) {
		size := sizes[db]
		if err := c.selectDB(db); err != nil {
			return err
		}
		if sample == 0 || total <= int64(sample) {
			err = from.Scan(func(keys []string) error { return compare(slices.DeleteFunc(keys, isState)) })
		} else {
			// Give each database a share of the sample in proportion to its size, rounded up.
			err = c.compareRandom(from, int((int64(sample)*size+total-1)/total), compare)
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

// parseKeyspace parses the key count of each nonempty database from INFO keyspace.
func parseKeyspace(info []byte) map[int]int64 {
	sizes := map[int]int64{}
	for line := range strings.Lines(string(info)) {
		var db int
		var keys int64
		if n, _ := fmt.Sscanf(line, "db%d:keys=%d", &db, &keys); n == 2 && db >= 0 && keys > 0 {
			sizes[db] = keys
		}
	}
	return sizes
}

// removeOutOfRange removes the databases that VegaDB does not have from sizes, and describes them. A
// Follower cannot always detect them, because MOVE and COPY can write to them without a SELECT.
// selected is the database that the connection to VegaDB uses.
func removeOutOfRange(sizes map[int]int64, vega *redis.Conn, selected int) (outOfRange []Omission, err error) {
	for _, db := range slices.Sorted(maps.Keys(sizes)) {
		if db < database.Low {
			continue
		}
		_, err = vega.Do("SELECT", strconv.Itoa(db))
		if isErrorReply(err) {
			outOfRange = append(outOfRange, omissionf(
				"database %d has %d keys, but VegaDB cannot select it (%v): raise its databases setting", db, sizes[db], err))
			delete(sizes, db)
		} else if err != nil {
			return nil, err
		}
		if _, err := vega.Do("SELECT", strconv.Itoa(selected)); err != nil {
			return nil, err
		}
	}
	return outOfRange, nil
}

// compareRandom picks n random keys and passes each distinct key to compare once.
func (c *comparison) compareRandom(from *redis.Conn, n int, compare func(keys []string) error) error {
	seen := make(map[string]bool)
	for ; n > 0; n -= compareBatch {
		keys, err := from.RandomKeys(min(n, compareBatch), seen)
		if err != nil {
			return err
		}
		if err := compare(slices.DeleteFunc(keys, isState)); err != nil {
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
	if c.progress != nil {
		c.progress(c.result.Keys)
	}
	compare := c.compareUntilEqual
	if c.forSwitch {
		compare = c.collectSuspects
	}
	for batch := range slices.Chunk(keys, compareBatch) {
		if err := compare(batch); err != nil {
			return err
		}
		if !c.forSwitch && len(c.result.Differences) >= maxDifferences {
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

// pipelinedBytes is the amount of data after which compareOnce stops reading its keys side by side,
// so that it does not hold many large values at once.
const pipelinedBytes = 16 << 20

// compareOnce compares each key a single time and returns the differences.
//
// A key takes several commands, each of which depends on the previous reply. To pipeline them
// across keys, each key is compared by a coroutine that pauses after it has buffered a command, and
// again after it has read the reply. The coroutines take turns, so they read the replies in order.
func (c *comparison) compareOnce(keys []string) (different []Difference, err error) {
	received := 0
	var steps []func() (struct{}, bool)
	for _, key := range keys {
		step, stop := iter.Pull(func(pause func(struct{}) bool) {
			caller := func(conn *redis.Conn) loader.Caller {
				return func(args [][]byte) (resp.Value, error) {
					conn.SendBytes(string(args[0]), args[1:]...)
					if !pause(struct{}{}) {
						return resp.Value{}, context.Canceled
					}
					reply, err := conn.AwaitReply()
					received += len(reply.Bulk) + loader.BulkBytes(reply.Elements)
					pause(struct{}{})
					return reply, err
				}
			}
			d := Difference{Database: c.database, Key: key}
			keyErr := c.compareKey(&d, caller(c.old[c.shard(key)]), caller(c.vega))
			if resp.ErrorClass(keyErr) == "WRONGTYPE" { // the key was replaced while it was read
				d.What = "its type is different"
			} else if keyErr != nil && err == nil {
				err = fmt.Errorf("compare key %.100q: %w", key, keyErr)
			}
			if d.What != "" {
				different = append(different, d)
			}
		})
		defer stop()
		steps = append(steps, step)
	}
	finished := func(step func() (struct{}, bool)) bool {
		_, more := step()
		return !more
	}
	for len(steps) > 0 && err == nil {
		n := len(steps)
		if received > pipelinedBytes {
			n = 1
		}
		sent := slices.DeleteFunc(slices.Clone(steps[:n]), finished)
		for _, readReply := range sent {
			readReply()
		}
		steps = append(sent, steps[n:]...)
	}
	return different, err
}

// compareKey reads d.Key from the source and from VegaDB, and describes any difference in d. It
// uses ordinary commands instead of DUMP, so that a bug in the RDB decoder, through which the value
// has already passed, cannot hide itself.
func (c *comparison) compareKey(d *Difference, old, vega loader.Caller) error {
	start := time.Now()
	oldTTL, errOld := old(resp.Args("PTTL", d.Key))
	vegaTTL, errVega := vega(resp.Args("PTTL", d.Key))
	// The TTLs may differ by the time that it took to read them, and by 100 ms of clock skew.
	margin := 100 + time.Since(start).Milliseconds()
	if err := cmp.Or(errOld, errVega); err != nil {
		return err
	}
	const missing = -2
	switch {
	case oldTTL.N == missing && vegaTTL.N == missing:
		return nil
	case vegaTTL.N == missing:
		d.What = "missing in VegaDB"
		return nil
	case oldTTL.N == missing:
		d.What = "only in VegaDB"
		return nil
	}
	a, err := readComparable(old, d.Key)
	if err != nil {
		return err
	}
	b, err := readComparable(vega, d.Key)
	if err != nil {
		return err
	}
	switch diff := oldTTL.N - vegaTTL.N; {
	case a == nil || b == nil:
		d.What = "it was deleted during the comparison"
		return nil
	case (oldTTL.N < 0) != (vegaTTL.N < 0), max(diff, -diff) > margin && !c.sameExpiry(d.Key, old, vega):
		d.What = fmt.Sprintf("its time to live is %d ms, but %d ms in VegaDB", oldTTL.N, vegaTTL.N)
	case a.TypeName() != b.TypeName():
		d.What = "its type is different"
	default:
		if a.Stream != nil {
			c.ignoreUnreplicated(a.Stream, b.Stream)
		}
		if !types.Table().Equal(a, b) {
			d.What = "its value is different"
		}
	}
	if d.What != "" {
		d.sourceSum = crc32.ChecksumIEEE(rdb.Dump(a))
	}
	return nil
}

// sameExpiry reports whether a key's TTLs differ only because the clocks of the two sides do.
// Servers before Redis 7 lack PEXPIRETIME, and replicate relative times, which every replica
// extends by its lag. That does not prevent a switch-over.
func (c *comparison) sameExpiry(key string, old, vega loader.Caller) bool {
	oldTime, err := old(resp.Args("PEXPIRETIME", key))
	if err != nil {
		return c.forSwitch && resp.ErrorClass(err) == "ERR"
	}
	vegaTime, err := vega(resp.Args("PEXPIRETIME", key))
	return err == nil && oldTime.N == vegaTime.N
}

// readComparable reads a value, and prepares it for a comparison.
func readComparable(call loader.Caller, key string) (*rdb.Value, error) {
	v, err := loader.ReadValue(call, key)
	if v == nil || err != nil {
		return nil, err
	}
	// All strings of a batch arrive together, so keep only a digest of a long one. A HyperLogLog,
	// for which Equal needs the text, is shorter.
	if len(v.Text) > 64<<10 {
		digest := sha256.Sum256(v.Text)
		v.Text = digest[:]
	}
	if v.Stream == nil {
		return v, nil
	}
	// Delivery times are derived from that of the first pending entry. They are only estimates if
	// that entry has no delivery time, or if the group has released entries.
	for _, g := range v.Stream.Groups {
		if len(g.Released) > 0 || (len(g.Pending) > 0 && g.Pending[0].Delivered <= 0) {
			for i := range g.Pending {
				g.Pending[i].Delivered = 0
			}
		}
	}
	return v, nil
}
