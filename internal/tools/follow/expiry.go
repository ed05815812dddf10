package follow

import (
	"errors"
	"hash/maphash"
	"math"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// errExpired is why a key is fetched again: VegaDB may have deleted it too early.
var errExpired = errors.New("the key may have expired before the command arrived")

// expiries knows when VegaDB deletes which key, because it deletes keys by its own clock. A replica
// does not do that, but waits for the old server's DEL. So a key is lost if its time to live is
// extended, and the command arrives after the old time. For example during the first copy:
//
//	10:00:00  the snapshot has the key s, which expires at 10:00:30
//	10:00:20  EXPIRE s 30
//	10:02:00  the snapshot is loaded, and the EXPIRE finds no s
//
// A time in the map may be too early, which costs a fetch that was not needed, but never too late.
type expiries struct {
	seed maphash.Seed
	// times has unix ms by database and hash of the key. A negative time belongs to a hash whose
	// fields expire, so a new expiry of the key cannot make it later.
	times [database.Count]map[uint64]int64
}

func newExpiries() expiries {
	e := expiries{seed: maphash.MakeSeed()}
	e.flush(database.All)
	return e
}

// flush forgets the times of a database, or of all (database.All).
func (e *expiries) flush(db int) {
	for i := range e.times {
		if db == database.All || db == i {
			e.times[i] = map[uint64]int64{}
		}
	}
}

func (e *expiries) swap(a, b int) { e.times[a], e.times[b] = e.times[b], e.times[a] }

func (e *expiries) get(p databaseKey) int64 { return e.times[p.db][maphash.String(e.seed, p.key)] }

func (e *expiries) set(p databaseKey, at int64) {
	if hash := maphash.String(e.seed, p.key); at == 0 {
		delete(e.times[p.db], hash)
	} else {
		e.times[p.db][hash] = at
	}
}

// store sets when a whole value, or the first of its fields, expires.
func (e *expiries) store(p databaseKey, at int64, fieldsExpire bool) {
	if fieldsExpire {
		at = -at
	}
	e.set(p, at)
}

// sooner returns the earlier of two times, without its sign. 0 means never.
func sooner(a, b int64) int64 {
	a = max(a, -a)
	b = max(b, -b)
	if a == 0 || b == 0 {
		return a + b
	}
	return min(a, b)
}

// note updates the times for a command. It returns until when VegaDB must execute it; 0: at any time.
func (e *expiries) note(r *request, places []databaseKey) (before int64) {
	if len(places) == 0 {
		return 0
	}
	first := places[0]
	at, replaces := expiryOf(r)
	if !replaces {
		for _, p := range places {
			before = sooner(before, e.get(p))
		}
	}
	switch {
	case r.is("rename", "renamenx", "copy", "move"):
		e.set(places[len(places)-1], e.get(first))
	case at == keepExpiry:
	case replaces, r.is("set", "msetex"):
		for _, p := range places {
			e.set(p, at)
		}
	case at < 0 || e.get(first) < 0:
		e.set(first, -sooner(at, e.get(first)))
	default:
		e.set(first, at)
	}
	return before
}

// keepExpiry is returned by expiryOf for commands that do not change when a key expires.
const keepExpiry = math.MinInt64

// expiryOf returns when the first key of a command expires afterwards: 0 for never, keepExpiry, or
// a negative time if fields of it expire. replaces is true if the result does not depend on what was
// there before.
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
		return setExpiry(r.args, 2+2*int(min(max(number(1), 0), int64(len(r.args)))), number)
	case r.is("pexpireat"):
		return number(2), false
	case r.is("persist"):
		return 0, false
	case r.is("expireat"):
		return number(2) * 1000, false
	case r.is("pexpire"): // servers before Redis 7 send relative times
		return now + number(2), false
	case r.is("expire"):
		return now + number(2)*1000, false
	case r.is("psetex"):
		return now + number(2), true
	case r.is("setex"):
		return now + number(2)*1000, true
	case r.is("restore") && len(r.args) > 3 && rdb.FieldsExpire(r.args[3]):
		return -1, true // rare: the key is fetched again when it is next written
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
			if resp.EqualFold(r.args[i], "pxat") { // servers convert all other forms
				return -number(i + 1), false
			}
		}
		return -1, false
	case r.is("hexpireat", "hpexpire", "hexpire", "hgetex"):
		return -1, false // as for RESTORE
	}
	return keepExpiry, false
}

// setExpiry is expiryOf for the options of SET and MSETEX, which begin at the index from.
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
