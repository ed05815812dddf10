package follow

import (
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// countKeys looks for losses that no Follower sees: keys that VegaDB has evicted, or that its
// clients have deleted. Keys with an expiry give no exact number, because VegaDB may remove them
// first. So VegaDB must have at least as many keys as the old servers have without one.
func (s *switchOver) countKeys() error {
	stats, _ := s.vega.Do("INFO", "stats") // the count does not need it
	if n := infoField(stats.Bulk, "evicted_keys"); n != "" && n != "0" {
		s.Missing = append(s.Missing, omissionf("VegaDB has evicted %s keys since its start: raise memory-limit", n))
	}
	var lasting [database.Count]int64
	for _, primary := range s.Fences {
		info, err := primary.conn.Do("INFO", "keyspace")
		if err != nil {
			return err
		}
		_, _, further := databases(info.Bulk)
		s.Missing = append(s.Missing, further...)
		for db := range lasting {
			lasting[db] += lastingKeys(infoField(info.Bulk, "db"+strconv.Itoa(db)))
		}
	}
	for db, want := range lasting {
		if want == 0 {
			continue
		}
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
				omissionf("database %d has %d keys in VegaDB, and at least %d in the old server: "+
					"--verify --sample 0 names the missing ones", db, have, want))
		}
	}
	return nil
}

// lastingKeys returns a lower bound for the keys that never expire, from a line of INFO keyspace.
func lastingKeys(line string) (n int64) {
	for field := range strings.SplitSeq(line, ",") {
		name, digits, _ := strings.Cut(field, "=")
		count, _ := strconv.ParseInt(digits, 10, 64)
		switch name {
		case "keys":
			n += count
		case "expires", "subexpiry", "keys_with_volatile_items":
			n -= count
		}
	}
	return max(n, 0)
}

// size returns the number of keys in a database of VegaDB, without the states.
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

// foreignKeys returns how many keys a primary has in the slots of other nodes.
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

// sumReplies reads n replies, and adds up the integers among them.
func sumReplies(c *redis.Conn, n int) (sum int64, err error) {
	replies, err := c.Answers(n)
	for _, v := range replies {
		if v.Kind == ':' {
			sum += v.N
		}
	}
	return sum, err
}
