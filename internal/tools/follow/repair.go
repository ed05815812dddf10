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

// databaseKey is a key in its database.
type databaseKey struct {
	db  int
	key string
}

// placeOf returns the place of a key as VegaDB's native protocol has it.
func placeOf(stored []byte) databaseKey {
	db, key := database.Split(stored)
	return databaseKey{db, string(key)}
}

func (p databaseKey) slot() uint16 { return ring.Slot(database.AppendKey(nil, 0, []byte(p.key))) }

// restored is the value of a key at an offset of the old server's stream.
type restored struct {
	databaseKey
	offset   int64
	payload  []byte // of DUMP; nil: the key does not exist
	expireAt int64  // unix ms; 0: never
}

// repairs fetches keys whose commands could not be repeated in VegaDB: after a lost connection or a
// restart, if VegaDB does not know the command, if a cluster has the command's keys in several
// partitions, or if the key may have expired. In one transaction, the old server returns the value
// and its offset in the stream. VegaDB gets the value when everything before that offset was sent.
// So the key is right again from there on:
//
//	offset   stream                 VegaDB
//	100      INCR a                 the connection breaks: was it executed?
//	120      INCR a                 a is wrong from now on, and so is each key of a command that uses it
//	         fetched: a = 7 at 160
//	160      INCR a                 sent, and without effect on the result
//	                                RESTORE a 7
//	180      INCR a                 8
type repairs struct {
	source   lazyConn
	relative bool // the server has no PEXPIRETIME

	wrong   map[databaseKey]int64 // keys that are not right yet → the offset of the value that is on its way, or unfetched
	wanted  []databaseKey         // those with unfetched
	fetched []restored            // by ascending offset
	refused map[databaseKey]bool  // keys whose RESTORE has failed: see Follower.loadValue
	cluster bool                  // a transaction may only have the keys of one slot
}

const (
	unfetched  = math.MaxInt64
	fetchBatch = 64
)

// add marks a key as wrong after the command that ends at an offset.
func (r *repairs) add(p databaseKey, end int64) {
	if at, known := r.wrong[p]; known && at >= end {
		return
	}
	r.wrong[p] = unfetched
	r.wanted = append(r.wanted, p)
}

// spread marks all keys of a unit as wrong if one of them is.
func (r *repairs) spread(u *unit, keys []databaseKey) {
	if len(r.wrong) == 0 {
		return
	}
	for _, p := range keys {
		if _, known := r.wrong[p]; known {
			for _, p := range keys {
				r.add(p, u.end)
			}
			return
		}
	}
}

// reset forgets everything, before all keys are copied.
func (r *repairs) reset() {
	clear(r.wrong)
	clear(r.refused)
	r.wanted = nil
	r.fetched = nil
}

func (r *repairs) idle() bool { return len(r.wrong) == 0 }

// due removes and returns the next value that VegaDB must get at this offset.
func (r *repairs) due(offset int64) (v restored, ok bool) {
	if len(r.fetched) == 0 || r.fetched[0].offset > offset {
		return v, false
	}
	v = r.fetched[0]
	r.fetched = r.fetched[1:]
	if r.wrong[v.databaseKey] == v.offset {
		delete(r.wrong, v.databaseKey)
	}
	return v, true
}

// nextBatch returns the first wanted keys that one transaction can read.
func (r *repairs) nextBatch() []databaseKey {
	batch := r.wanted[:min(fetchBatch, len(r.wanted))]
	for i, p := range batch {
		if r.cluster && p.slot() != batch[0].slot() {
			return batch[:i]
		}
	}
	return batch
}

// fetch asks the old server for some of the wanted keys. It returns errMoved if another node has them.
func (r *repairs) fetch(ctx context.Context) error {
	if _, err := r.source.connect(ctx); err != nil {
		return err
	}
	batch := r.nextBatch()
	values, offset, err := r.ask(batch)
	switch class := resp.ErrorClass(err); {
	case err == nil:
	case !isRefusal(err):
		r.source.close()
		return err
	case class == "MOVED", class == "ASK":
		return errMoved
	case !r.relative && strings.Contains(err.Error(), "unknown command"):
		r.relative = true // before Redis 7
		return nil
	default:
		return fmt.Errorf("the old server refuses to read key %.100q: %w", batch[0].key, err)
	}
	for i, v := range values {
		v.databaseKey = batch[i]
		v.offset = offset
		r.wrong[v.databaseKey] = offset
		r.fetched = append(r.fetched, v)
	}
	r.wanted = r.wanted[len(batch):]
	return nil
}

// ask reads keys in one transaction.
func (r *repairs) ask(keys []databaseKey) (values []restored, offset int64, err error) {
	c := r.source.conn
	db := -1
	asked := []int{}
	expiry := "PEXPIRETIME"
	if r.relative {
		expiry = "PTTL"
	}
	c.Send("MULTI")
	n := 0
	for _, p := range keys {
		if p.db != db && (p.db != 0 || db > 0) {
			c.Send("SELECT", strconv.Itoa(p.db))
			n++
		}
		db = p.db
		asked = append(asked, n)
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
	replies, err := c.Answers(n + 3)
	if err != nil { // the first refusal has the reason, and the last is only EXECABORT
		return nil, 0, err
	}
	answer := replies[n+2]
	if len(answer.Elements) != n+1 {
		return nil, 0, fmt.Errorf("the old server answered EXEC with %s", answer.Describe())
	}
	if offset, err = offsetIn(answer.Elements[n].Bulk); err != nil {
		return nil, 0, err
	}
	for _, at := range asked {
		payload := answer.Elements[at]
		expiry := answer.Elements[at+1]
		if err := payload.Err(); err != nil {
			return nil, 0, err
		}
		v := restored{expireAt: max(expiry.N, 0)}
		if !payload.Null {
			v.payload = payload.Bulk
		}
		if r.relative && expiry.N >= 0 {
			v.expireAt += nowMs()
		}
		values = append(values, v)
	}
	return values, offset, nil
}

// offsetIn finds the offset of the stream in the reply of INFO.
func offsetIn(info []byte) (int64, error) {
	digits := infoField(info, "master_repl_offset")
	if digits == "" {
		return 0, errors.New("INFO replication of the old server has no master_repl_offset")
	}
	return strconv.ParseInt(digits, 10, 64)
}

// infoField returns a value in the reply of INFO, or "".
func infoField(info []byte, name string) string {
	_, rest, _ := strings.Cut("\n"+string(info), "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r\n")
	return value
}

// soonest returns when the value or a part of it expires; 0: never.
func (v *restored) soonest() int64 {
	if value, err := rdb.Restore(v.payload); err == nil {
		return value.Soonest(v.expireAt)
	}
	return v.expireAt
}

// write sends the commands that store the value.
func (v *restored) write(c *redis.Conn) {
	if v.payload == nil {
		c.Send("DEL", v.key)
		return
	}
	c.SendBytes("RESTORE", []byte(v.key), strconv.AppendInt(nil, v.expireAt, 10),
		v.payload, []byte("REPLACE"), []byte("ABSTTL"))
}
