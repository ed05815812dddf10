//go:build faketime

package world

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/tools/history"
)

// databases is a workload of commands for all keys of a database. An MSET writes the same value to a
// few keys in all partitions, and FLUSHDB and SWAPDB remove them together. Other commands must see
// all of them or none. The users work in a database that no other workload uses.
type databases struct {
	w   *World
	rec *history.Recorder
	// unknown counts writes with an unknown outcome. After a few, the users only read.
	unknown int
}

const (
	ownDatabase, spareDatabase = "5", "6"
	databaseKeys               = "a b c d"
	databaseUnknown            = 4
)

func (l *databases) run(ctx context.Context) {
	l.rec = history.NewRecorder(l.w.rec.Now)
	for i := range 2 {
		l.w.newRedisUser(featureDatabases, i).start(ctx, func(ctx context.Context, u *user) {
			l.write(ctx, u)
			l.read(ctx, u)
		})
	}
}

func (l *databases) write(ctx context.Context, u *user) {
	switch n := u.rng.IntN(8); {
	case l.unknown >= databaseUnknown:
	case n == 0:
		l.send(ctx, u, history.Do, "flushdb", "flushdb")
	case n == 1:
		l.send(ctx, u, history.Do, "swapdb", "swapdb", ownDatabase, spareDatabase)
	case n == 2: // a key that appears between KEYS and the commit would stay
		l.send(ctx, u, history.Do, "clear", "eval", clearScript, "0")
	case n == 3:
		l.send(ctx, u, history.Do, "extra", "set", "extra", "x")
	case n < 6:
		value := u.value()
		args := []string{"mset"}
		for key := range strings.FieldsSeq(databaseKeys) {
			args = append(args, key, value)
		}
		l.send(ctx, u, history.Do, "mset "+value, args...)
	}
}

// clearScript deletes all keys, and returns their number.
const clearScript = `
local keys = redis.call('KEYS', '*')
for _, key in ipairs(keys) do redis.call('DEL', key) end
return #keys`

func (l *databases) read(ctx context.Context, u *user) history.Reply {
	switch u.rng.IntN(3) {
	case 0:
		return l.send(ctx, u, history.Get, "count", "eval", "return redis.call('DBSIZE')", "0")
	case 1: // outside of a script, KEYS has no common moment for all partitions; so it asks for one key
		key := pick(u.rng, strings.Fields(databaseKeys))
		return l.send(ctx, u, history.Get, "keys "+key, "keys", key+"*")
	}
	return l.send(ctx, u, history.Get, "mget", append([]string{"mget"}, strings.Fields(databaseKeys)...)...)
}

// send executes a command in the workload's database, and records it as a request of databasesModel.
func (l *databases) send(
	ctx context.Context, u *user, kind history.Kind, request string, args ...string,
) history.Reply {
	if reply := u.redis.do(ctx, "select", ownDatabase); reply.Outcome != history.OK {
		return reply
	}
	v := visit{u, &object{key: "database " + ownDatabase, rec: l.rec}, ctx}
	reply := v.record(kind, request, func() history.Reply { return u.redis.do(ctx, args...) })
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

// databasesModel is the model of both databases. For each, the state has the common value of its
// keys, and that of the key "extra".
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
		reply = array(args[1 : 1+count/keys]...)
	}
	return reply, strings.Join(values, " ")
}
