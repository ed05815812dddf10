package follow

import (
	"errors"
	"hash/maphash"
	"maps"
	"math"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// errExpired marks a replayed command as failed because VegaDB may have expired its key too early.
// This triggers a repair, in which the key is fetched again from the source, the Redis server being
// migrated.
var errExpired = errors.New("the key may have expired before the command arrived")

// expiries tracks when each key will expire in VegaDB, so that the Follower can detect commands
// that arrive too late.
//
// A real Redis replica never expires keys itself but waits for a DEL from its primary. VegaDB
// expires keys according to its own clock. A key is therefore lost if its TTL is extended on the
// source but the command reaches VegaDB after the original expiration time. This can easily happen
// during the initial copy:
//
//	10:00:00  the snapshot contains the key s, which expires at 10:00:30
//	10:00:20  the source executes EXPIRE s 30
//	10:02:00  the snapshot finishes loading, and the replayed EXPIRE does not find s
//
// A tracked time may be too early, which merely causes an unnecessary repair, but it is never too
// late.
type expiries struct {
	seed maphash.Seed
	// times holds expiration times in Unix milliseconds, indexed by database and key hash. The time
	// is negated for a hash with expiring fields, since changing the key's own TTL cannot postpone
	// that time.
	times map[int]map[uint64]int64
}

func newExpiries() expiries {
	return expiries{seed: maphash.MakeSeed(), times: map[int]map[uint64]int64{}}
}

// flush discards the times for one database, or for all of them if db is database.All.
func (e *expiries) flush(db int) {
	maps.DeleteFunc(e.times, func(i int, _ map[uint64]int64) bool { return db == database.All || db == i })
}

func (e *expiries) swap(a, b int) { e.times[a], e.times[b] = e.times[b], e.times[a] }

func (e *expiries) get(p databaseKey) int64 { return e.times[p.db][maphash.String(e.seed, p.key)] }

func (e *expiries) set(p databaseKey, at int64) {
	if hash := maphash.String(e.seed, p.key); at == 0 {
		delete(e.times[p.db], hash)
	} else if e.times[p.db] == nil {
		e.times[p.db] = map[uint64]int64{hash: at}
	} else {
		e.times[p.db][hash] = at
	}
}

// store records the time at which a value expires, or at which its first field does if fieldsExpire
// is set.
func (e *expiries) store(p databaseKey, at int64, fieldsExpire bool) {
	if fieldsExpire {
		at = -at
	}
	e.set(p, at)
}

// earliest returns the earlier of two times, ignoring their signs. Zero means never.
func earliest(a, b int64) int64 {
	a = max(a, -a)
	b = max(b, -b)
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// observe updates the tracked times for a command. It returns the deadline by which VegaDB must
// execute the command for its result to be correct, or 0 if there is no deadline.
//
// For example, if key a expires at time 1000, then "PEXPIREAT a 2000" has the deadline 1000, and a
// following "INCR a" has the deadline 2000. "SET a 1" has no deadline, because it does not depend
// on the old value.
func (e *expiries) observe(r *request, keys []databaseKey) (deadline int64) {
	if len(keys) == 0 {
		return 0
	}
	first := keys[0]
	at, replaces := expiryOf(r)
	if !replaces {
		for _, p := range keys {
			deadline = earliest(deadline, e.get(p))
		}
	}
	switch {
	case r.is("rename", "renamenx", "copy", "move"):
		// The destination inherits the first key's expiration time.
		e.set(keys[len(keys)-1], e.get(first))
	case at == keepExpiry:
	case replaces, r.is("set", "msetex"):
		for _, p := range keys {
			e.set(p, at)
		}
	// The key has expiring fields. Only the earliest time is tracked, so it can never be postponed
	// here.
	case at < 0 || e.get(first) < 0:
		e.set(first, -earliest(at, e.get(first)))
	default:
		e.set(first, at)
	}
	return deadline
}

// keepExpiry is returned by expiryOf for commands that leave the expiration time unchanged.
const keepExpiry = math.MinInt64

// expiryOf returns the expiration time of the command's first key after the command has run. The
// result is 0 if the key does not expire, keepExpiry if the time is unchanged, and negative if hash
// fields expire. It also reports whether the command replaces the key regardless of its previous
// contents.
func expiryOf(r *request) (at int64, replaces bool) {
	number := func(i int) int64 {
		if i >= len(r.args) {
			return 0
		}
		n, _ := resp.ParseInt(r.args[i])
		return n
	}
	now := nowMs()
	switch {
	case r.is("set"):
		return setExpiry(r.args, 3, number)
	case r.is("msetex"):
		// The options follow "MSETEX numkeys" and numkeys key-value pairs. Clamping numkeys
		// prevents an overflow.
		return setExpiry(r.args, 2+2*int(min(max(number(1), 0), int64(len(r.args)))), number)
	case r.is("pexpireat"):
		return number(2), false
	case r.is("persist"):
		return 0, false
	case r.is("expireat"):
		return number(2) * 1000, false
	case r.is("pexpire"):
		// Servers before Redis 7 replicate relative times.
		return now + number(2), false
	case r.is("expire"):
		return now + number(2)*1000, false
	case r.is("psetex"):
		return now + number(2), true
	case r.is("setex"):
		return now + number(2)*1000, true
	case r.is("restore") && len(r.args) > 3 && rdb.FieldsExpire(r.args[3]):
		// This case is rare, so treat the key as already expired. Its next write then triggers a
		// repair.
		return -1, true
	case r.is("restore") && len(r.args) > 3:
		at := number(2)
		for _, option := range r.args[4:] {
			if resp.EqualFold(option, "absttl") {
				return at, true
			}
		}
		if at != 0 {
			at += now
		}
		return at, true
	case r.is("del", "unlink", "mset"):
		return 0, true
	case r.is("hpexpireat"):
		return -number(2), false
	case r.is("hsetex"):
		for i := 2; i < len(r.args) && !resp.EqualFold(r.args[i], "fields"); i++ {
			if resp.EqualFold(r.args[i], "pxat") { // servers convert other forms to PXAT
				return -number(i + 1), false
			}
		}
		return -1, false
	case r.is("hexpireat", "hpexpire", "hexpire", "hgetex"):
		return -1, false // same as for RESTORE
	}
	return keepExpiry, false
}

// setExpiry implements expiryOf for the options of SET and MSETEX, which start at args[from].
func setExpiry(args [][]byte, from int, number func(int) int64) (at int64, replaces bool) {
	replaces = true
	for i := from; i < len(args); i++ {
		switch option := args[i]; {
		case resp.EqualFold(option, "keepttl"):
			return keepExpiry, false
		case resp.EqualFold(option, "pxat"):
			at = number(i + 1)
			i++
		case resp.EqualFold(option, "exat"):
			at = number(i+1) * 1000
			i++
		case resp.EqualFold(option, "px"):
			at = nowMs() + number(i+1)
			i++
		case resp.EqualFold(option, "ex"):
			at = nowMs() + number(i+1)*1000
			i++
		default: // a condition, such as XX
			replaces = false
		}
	}
	return at, replaces
}
