//go:build simulated

package world

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
)

// databases is a workload for commands that affect all keys in a database. An MSET writes the same
// value to a few keys that are spread over all partitions, and FLUSHDB and SWAPDB remove those keys
// together. Every other command must see either all of the keys or none of them. The workload uses
// databases that no other workload touches.
type databases struct {
	w   *World
	rec *lincheck.Recorder
	// unknown counts the writes whose outcome is unknown. Each of them may take effect at any later
	// time, which multiplies the orders that the checker must try, so once the count reaches
	// maxDatabaseUnknown, the users only read.
	unknown    int
	own, spare string // the database that holds the keys, and the one that it is swapped with
}

const (
	databaseKeys       = "a b c d"
	maxDatabaseUnknown = 4
	databaseCount      = 4096
)

func (l *databases) run(ctx context.Context) {
	l.rec = lincheck.NewRecorder(l.w.rec.Now)
	// Low and high databases are stored in different ways, so try every combination.
	l.own = []string{"5", "261"}[l.w.cfg.Seed%2]
	l.spare = []string{"6", strconv.Itoa(databaseCount - 1)}[l.w.cfg.Seed/2%2]
	for i := range 2 {
		l.w.newRedisUser(featureDatabases, i).start(ctx, func(ctx context.Context, u *user) {
			l.write(ctx, u)
			l.read(ctx, u)
		})
	}
}

func (l *databases) write(ctx context.Context, u *user) {
	switch n := u.rng.IntN(8); {
	case l.unknown >= maxDatabaseUnknown:
	case n == 0:
		l.send(ctx, u, lincheck.Do, "flushdb", "flushdb")
	case n == 1:
		l.send(ctx, u, lincheck.Do, "swapdb", "swapdb", l.own, l.spare)
	case n == 2: // detects a key that is created between KEYS and the commit
		l.send(ctx, u, lincheck.Do, "clear", "eval", clearScript, "0")
	case n == 3:
		l.send(ctx, u, lincheck.Do, "extra", "set", "extra", "x")
	case n < 6:
		value := u.value()
		args := []string{"mset"}
		for key := range strings.FieldsSeq(databaseKeys) {
			args = append(args, key, value)
		}
		l.send(ctx, u, lincheck.Do, "mset "+value, args...)
	}
}

// clearScript deletes all keys and returns how many there were.
const clearScript = `
local keys = redis.call('KEYS', '*')
for _, key in ipairs(keys) do redis.call('DEL', key) end
return #keys`

func (l *databases) read(ctx context.Context, u *user) lincheck.Reply {
	switch u.rng.IntN(3) {
	case 0:
		return l.send(ctx, u, lincheck.Get, "count", "eval", "return redis.call('DBSIZE')", "0")
	case 1:
		// Outside a script, KEYS is not atomic across partitions, so use a pattern that matches
		// only one key.
		key := pick(u.rng, strings.Fields(databaseKeys))
		return l.send(ctx, u, lincheck.Get, "keys "+key, "keys", key+"*")
	}
	return l.send(ctx, u, lincheck.Get, "mget", append([]string{"mget"}, strings.Fields(databaseKeys)...)...)
}

// send executes the Redis command args in the workload's database. It records the command in the
// history under the description request, which databasesModel interprets. kind is lincheck.Get for a
// read and lincheck.Do for a write.
func (l *databases) send(
	ctx context.Context, u *user, kind lincheck.Kind, request string, args ...string,
) lincheck.Reply {
	if reply := u.redis.do(ctx, "select", l.own); reply.Outcome != lincheck.OK {
		return reply
	}
	v := visit{u, &object{key: "database " + l.own, rec: l.rec}, ctx}
	reply := v.record(kind, request, func() lincheck.Reply { return u.redis.do(ctx, args...) })
	l.unknown += v.unknown
	l.w.countEvent("databases: " + string(reply.Outcome))
	return reply
}

func (l *databases) check(ctx context.Context) {
	l.w.correctClocks()
	u := l.w.newRedisUser(featureDatabases, 0)
	l.w.eventually(ctx, "reading a database", func() error { return errorOf(l.read(ctx, u)) })
	l.w.checkObject(featureDatabases, l.rec.History(), databasesModel)
}

// databasesModel is the sequential model of the two databases, against which the recorded history
// must be linearizable. It returns the reply that a correct server gives to request in the given
// state, and the resulting state.
//
// For each database, the state contains the value shared by the MSET keys and the value of the key
// "extra". For example, "7 x nil nil" means that a, b, c and d are 7 and "extra" exists in the
// workload's database, and that the spare database is empty.
func databasesModel(state, request string) (reply, next string) {
	values := strings.Fields(cmp.Or(state, "nil nil nil nil"))
	args := strings.Fields(request)
	keys := len(strings.Fields(databaseKeys))
	count := 0
	if values[0] != "nil" {
		count = keys
	}
	if values[1] != "nil" {
		count++
	}
	reply = "OK"
	switch args[0] {
	case "mset":
		values[0] = args[1]
	case "extra":
		values[1] = "x"
	case "swapdb":
		values = slices.Concat(values[2:], values[:2])
	case "clear":
		reply = fmt.Sprint(count)
		fallthrough
	case "flushdb":
		values[0] = "nil"
		values[1] = "nil"
	case "count":
		reply = fmt.Sprint(count)
	case "mget":
		reply = array(slices.Repeat(values[:1], keys)...)
	case "keys":
		// Return the requested key if the MSET keys exist (count/keys is 1), and an empty array
		// otherwise.
		reply = array(args[1 : 1+count/keys]...)
	}
	return reply, strings.Join(values, " ")
}
