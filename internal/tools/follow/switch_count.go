package follow

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// countKeys is the last check before VegaDB takes over from the source Redis servers. It detects
// data loss that a Follower cannot see, such as keys that VegaDB evicted or that its own clients
// deleted, and adds its findings to s.Missing.
//
// The key counts cannot be compared exactly, because VegaDB may expire a key before the source
// does. The check therefore requires only that VegaDB has at least as many keys as the source has
// keys that never expire.
func (s *switchOver) countKeys() error {
	stats, _ := s.vega.Do("INFO", "stats") // optional; the count works without it
	if n := infoField(stats.Bulk, "evicted_keys"); n != "" && n != "0" {
		s.Missing = append(s.Missing, omissionf("VegaDB has evicted %s keys since it started: raise memory-limit", n))
	}
	persistent := map[int]int64{}
	// s.Fences holds a connection to each source primary. Their writes are paused at this point, so
	// the counts can be added up.
	for _, primary := range s.Fences {
		info, err := primary.conn.Do("INFO", "keyspace")
		if err != nil {
			return err
		}
		sizes := parseKeyspace(info.Bulk)
		outOfRange, err := removeOutOfRange(sizes, s.vega, 0)
		if err != nil {
			return err
		}
		s.Missing = append(s.Missing, outOfRange...)
		for db := range sizes {
			persistent[db] += persistentKeys(infoField(info.Bulk, "db"+strconv.Itoa(db)))
		}
	}
	for _, db := range slices.Sorted(maps.Keys(persistent)) {
		want := persistent[db]
		if want == 0 {
			continue
		}
		// If VegaDB seems to be short of keys, discount those that a primary stores in another
		// node's slots, because they are never copied.
		have, err := s.size(db)
		for i := 0; err == nil && have < want && i < len(s.shards); i++ {
			var foreign int64
			foreign, err = foreignKeys(s.Fences[i].conn, db, s.shards[i].Slots)
			want -= foreign
		}
		if err != nil {
			return err
		}
		if have < want {
			s.Missing = append(s.Missing,
				omissionf("database %d has %d keys in VegaDB, but at least %d in the old server: use "+
					"--verify --sample 0 to list the missing keys", db, have, want))
		}
	}
	return nil
}

// persistentKeys parses a line of INFO keyspace and returns a lower bound on the number of keys
// that never expire.
func persistentKeys(line string) (n int64) {
	for field := range strings.SplitSeq(line, ",") {
		name, digits, _ := strings.Cut(field, "=")
		count, _ := strconv.ParseInt(digits, 10, 64)
		switch name {
		case "keys":
			n += count
		// The last two count hashes with expiring fields, in Redis and Valkey respectively. A key
		// may be subtracted twice, which is why the result is only a lower bound.
		case "expires", "subexpiry", "keys_with_volatile_items":
			n -= count
		}
	}
	return max(n, 0)
}

// size returns the number of user keys in a VegaDB database. The migration saves its progress in
// one key per source shard in database 0, and those keys are excluded.
func (s *switchOver) size(db int) (int64, error) {
	s.vega.Send("SELECT", strconv.Itoa(db))
	s.vega.Send("DBSIZE")
	s.vega.Send("SELECT", "0")
	n, err := sumReplies(s.vega, 3)
	if db == 0 {
		n -= int64(len(s.shards))
	}
	return n, err
}

// foreignKeys returns the number of keys that a primary stores in other nodes' slots.
func foreignKeys(c *redis.Conn, db int, own []SlotRange) (int64, error) {
	if own == nil {
		return 0, nil
	}
	c.Send("SELECT", strconv.Itoa(db))
	sent := 1
	for slot := range uint16(ring.Slots) {
		if !covers(own, slot) {
			c.Send("CLUSTER", "COUNTKEYSINSLOT", strconv.Itoa(int(slot)))
			sent++
		}
	}
	return sumReplies(c, sent)
}

// sumReplies reads n replies and returns the sum of the integer ones.
func sumReplies(c *redis.Conn, n int) (sum int64, err error) {
	replies, err := c.AwaitReplies(n)
	for _, v := range replies {
		if v.Kind == ':' {
			sum += v.N
		}
	}
	return sum, err
}
