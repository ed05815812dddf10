package follow

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// A databaseKey identifies a key within a numbered database.
type databaseKey struct {
	db  int
	key string
}

// splitKey decodes a key in the form used by VegaDB's native protocol, which includes the database
// number.
func splitKey(stored []byte) databaseKey {
	db, key := database.Split(stored)
	return databaseKey{db, string(key)}
}

func (p databaseKey) slot() uint16 { return ring.Slot(database.AppendKey(nil, 0, []byte(p.key))) }

// fetchedValue is the value that a key had at a particular offset in the source's stream.
type fetchedValue struct {
	databaseKey
	offset   int64
	payload  []byte // DUMP payload; nil if the key does not exist
	expireAt int64  // in Unix ms; zero if the key never expires
}

// repairs tracks stale keys and fetches their current values from the source. A key becomes stale
// when one of its commands cannot be replayed reliably: the connection was lost or the Follower
// restarted, VegaDB does not support the command, the command's keys span several partitions of a
// cluster, or the key may have expired too early.
//
// A single transaction on the source returns both the value and the stream offset at which it was
// read. The value is written to VegaDB once every command up to that offset has been sent, and the
// key is correct from then on:
//
//	offset   stream                 VegaDB
//	100      INCR a                 the connection breaks, so the outcome is unknown
//	120      INCR a                 a is stale, as is every key in a command that uses it
//	         fetched: a = 7 at 160
//	160      INCR a                 sent, but about to be overwritten
//	                                RESTORE a 7
//	180      INCR a                 a = 8
type repairs struct {
	source  lazyConn
	usePTTL bool // the source does not support PEXPIRETIME

	// stale maps each stale key to the offset of its fetched value, or to unfetched.
	stale    map[databaseKey]int64
	toFetch  []databaseKey        // stale keys that have not been fetched yet
	fetched  []fetchedValue       // values to write, sorted by offset
	rejected map[databaseKey]bool // RESTORE failed (see Follower.loadValue)
	cluster  bool                 // transactions are limited to one slot
}

const (
	unfetched  = math.MaxInt64
	fetchBatch = 64
)

// add marks a key as stale as of the command that ends at offset end. It does nothing if a pending
// repair already covers that offset.
func (r *repairs) add(p databaseKey, end int64) {
	if at, known := r.stale[p]; known && at >= end {
		return
	}
	r.stale[p] = unfetched
	r.toFetch = append(r.toFetch, p)
}

// spread marks all of a unit's keys as stale if any one of them is, because the unit may derive
// their values from the stale key.
func (r *repairs) spread(u *unit, keys []databaseKey) {
	if len(r.stale) == 0 {
		return
	}
	for _, p := range keys {
		if _, known := r.stale[p]; known {
			for _, p := range keys {
				r.add(p, u.end)
			}
			return
		}
	}
}

// reset discards all pending repairs in preparation for a full copy.
func (r *repairs) reset() {
	clear(r.stale)
	clear(r.rejected)
	r.toFetch = nil
	r.fetched = nil
}

func (r *repairs) idle() bool { return len(r.stale) == 0 }

// due removes and returns the next fetched value that should be written now that the replay has
// reached offset.
func (r *repairs) due(offset int64) (v fetchedValue, ok bool) {
	if len(r.fetched) == 0 || r.fetched[0].offset > offset {
		return v, false
	}
	v = r.fetched[0]
	r.fetched = r.fetched[1:]
	// If the offsets differ, the key became stale again after this fetch and needs another repair.
	if r.stale[v.databaseKey] == v.offset {
		delete(r.stale, v.databaseKey)
	}
	return v, true
}

// nextBatch returns a prefix of the keys in toFetch that can be read in a single transaction.
func (r *repairs) nextBatch() []databaseKey {
	batch := r.toFetch[:min(fetchBatch, len(r.toFetch))]
	for i, p := range batch {
		if r.cluster && p.slot() != batch[0].slot() {
			return batch[:i]
		}
	}
	return batch
}

// fetch reads the next batch of stale keys from the source. It returns errMoved if they now belong
// to another node.
func (r *repairs) fetch(ctx context.Context) error {
	if _, err := r.source.connect(ctx); err != nil {
		return err
	}
	batch := r.nextBatch()
	values, offset, err := r.readKeys(batch)
	switch class := resp.ErrorClass(err); {
	case err == nil:
	case !isErrorReply(err):
		r.source.close()
		return err
	case class == "MOVED", class == "ASK":
		return errMoved
	case !r.usePTTL && strings.Contains(err.Error(), "unknown command"):
		r.usePTTL = true // the source is older than Redis 7
		return nil
	default:
		return fmt.Errorf("the old server rejected a read of key %.100q: %w", batch[0].key, err)
	}
	for i, v := range values {
		v.databaseKey = batch[i]
		v.offset = offset
		r.stale[v.databaseKey] = offset
		r.fetched = append(r.fetched, v)
	}
	r.toFetch = r.toFetch[len(batch):]
	return nil
}

// readKeys reads the values and expiration times of keys in one transaction, along with the stream
// offset at which they were read.
func (r *repairs) readKeys(keys []databaseKey) (values []fetchedValue, offset int64, err error) {
	c := r.source.conn
	db := -1
	positions := []int{}
	expiry := "PEXPIRETIME"
	if r.usePTTL {
		expiry = "PTTL"
	}
	c.Send("MULTI")
	// n counts the commands queued after MULTI, and positions holds the index of each key's DUMP
	// among them.
	n := 0
	for _, p := range keys {
		// The connection starts in database 0, so SELECT is needed only when the database really
		// changes.
		if p.db != db && (p.db != 0 || db > 0) {
			c.Send("SELECT", strconv.Itoa(p.db))
			n++
		}
		db = p.db
		positions = append(positions, n)
		c.Send("DUMP", p.key)
		c.Send(expiry, p.key)
		n += 2
	}
	if db > 0 {
		c.Send("SELECT", "0")
		n++
	}
	c.Send("INFO", "replication")
	c.Send("EXEC")
	// The three extra replies are for MULTI, INFO and EXEC.
	replies, err := c.AwaitReplies(n + 3)
	// This is the first error reply, which gives the reason. The last one is only EXECABORT.
	if err != nil {
		return nil, 0, err
	}
	execReply := replies[n+2]
	if len(execReply.Elements) != n+1 {
		return nil, 0, fmt.Errorf("the old server replied to EXEC with %s", execReply.Describe())
	}
	if offset, err = offsetIn(execReply.Elements[n].Bulk); err != nil {
		return nil, 0, err
	}
	for _, at := range positions {
		payload := execReply.Elements[at]
		expiry := execReply.Elements[at+1]
		if err := payload.Err(); err != nil {
			return nil, 0, err
		}
		v := fetchedValue{expireAt: max(expiry.N, 0)}
		if !payload.Null {
			v.payload = payload.Bulk
		}
		if r.usePTTL && expiry.N >= 0 {
			v.expireAt += nowMs()
		}
		values = append(values, v)
	}
	return values, offset, nil
}

// offsetIn extracts the replication offset from an INFO reply.
func offsetIn(info []byte) (int64, error) {
	digits := infoField(info, "master_repl_offset")
	if digits == "" {
		return 0, errors.New("the old server's INFO replication does not include master_repl_offset")
	}
	return strconv.ParseInt(digits, 10, 64)
}

// infoField returns the value of the named field in an INFO reply, or "" if it is absent.
func infoField(info []byte, name string) string {
	_, rest, _ := strings.Cut("\n"+string(info), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}

// earliestExpiry returns the earliest time at which the value or any of its fields expires, or 0 if
// nothing expires.
func (v *fetchedValue) earliestExpiry() int64 {
	if value, err := rdb.Restore(v.payload); err == nil {
		return value.Soonest(v.expireAt)
	}
	return v.expireAt
}

// write sends the command that stores the value, or that deletes the key if it no longer exists.
func (v *fetchedValue) write(c *redis.Conn) {
	if v.payload == nil {
		c.Send("DEL", v.key)
		return
	}
	c.SendBytes("RESTORE", []byte(v.key), strconv.AppendInt(nil, v.expireAt, 10), v.payload,
		[]byte("REPLACE"), []byte("ABSTTL"))
}
