//go:build integration || long

package client_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file compares the typed methods with the Redis commands that they stand for. The client calls
// random methods in one database, and a RESP connection runs the equivalent commands in another
// database of the same server. Their results must be equal, and so must the two databases afterward.
// The arguments favor special values, such as zero, negative numbers, NaN and empty lists.
//
// Results are compared as words. A null reply, and any error other than WRONGTYPE, is just "failed".

const (
	failed    = "failed"
	wrongType = "wrong type"
)

// An operation is one method call with its arguments.
type operation struct {
	name string
	// call runs the method outside a transaction, and inTxn runs or queues it inside one. inTxn is nil
	// if transactions lack the method.
	call  func() (any, error)
	inTxn func(tx *Txn) (result func() (any, error))
	// want runs the equivalent commands and returns the expected words. It receives the words that
	// the method returned, because some of them are chosen by the server, such as a message's ID.
	want      func(got string) string
	unordered bool // the order of the words does not matter
	mayMiss   bool // finding nothing does not abort a transaction
}

// A comparison holds the state of one randomized run.
type comparison struct {
	t      *testing.T
	ctx    context.Context
	random *rand.Rand
	c      *Client
	// subject is a RESP connection to the client's database, and reference one to the other database.
	subject, reference *resptest.Client
}

var comparedKeys = []string{"string", "hash", "list", "set", "zset", "stream", "json", ""}

func TestTypedMethods_MatchTheirRedisCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		node := vegadbtest.Start(t).Addr()
		cluster := startCluster(t, 3).Addrs()
		router := inprocess.StartRouter(t, cluster).Addr()
		for seed, run := range []struct {
			name, address   string
			database, steps int
		}{
			{"node", node, 0, 6000}, {"node", node, 3, 6000},
			{"cluster", cluster[0], 0, 500}, {"router", router, 3, 500},
		} {
			bubble.Step(t, fmt.Sprint(run.name, run.database), func(t *testing.T) {
				// Database 5 holds a key that no method may see or delete.
				bystander := resptest.Dial(t, run.address, "FLUSHALL", "SELECT 5", "RPUSH bystander x")
				m := &comparison{
					t: t, ctx: t.Context(), random: rand.New(rand.NewPCG(uint64(seed), 1)),
					c:         openDatabase(t, run.address, run.database),
					subject:   resptest.Dial(t, run.address, fmt.Sprint("SELECT ", run.database)),
					reference: resptest.Dial(t, run.address, "SELECT 7"),
				}
				for range run.steps {
					m.step()
				}
				bystander.Want(1, "LLEN bystander")
			})
		}
	})
}

// Programs use such times to mean "never". Their milliseconds do not fit in an int64.
func TestExpireAt_KeepsAnEntryWithAVeryDistantExpiry(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := openDatabase(t, vegadbtest.Start(t).Addr(), 0)
		for _, never := range []time.Time{time.Unix(1<<62, 0), time.Unix(math.MaxInt64, 0)} {
			_, err := c.Put(t.Context(), "k", nil, WithExpireAt(never))
			must(t, err)
			_, err = c.ExpireAt(t.Context(), "k", never)
			must(t, err)
			wantReply(t, c, int64(1), "EXISTS", "k")
		}
	})
}

// step runs one operation or one transaction, and then compares the keys that it used.
func (m *comparison) step() {
	op, key := m.operation()
	name := op.name
	keys := []string{key}
	if op.inTxn != nil && m.random.IntN(2) == 0 {
		name, keys = m.transact(op, key)
	} else {
		got := words(op.call())
		m.compare(op, got, op.want(got))
	}
	time.Sleep(2 * time.Millisecond) // let the shortest TTL pass in both databases
	for _, key := range keys {
		if got, want := describeKey(m.subject, key), describeKey(m.reference, key); got != want {
			m.t.Fatalf("after %s, key %q holds %s, want %s", name, key, got, want)
		}
	}
}

func (m *comparison) compare(op operation, got, want string) {
	if op.unordered {
		got, want = sorted(got), sorted(want)
	}
	if got != want {
		m.t.Fatalf("%s returned %q, want %q", op.name, got, want)
	}
}

// transact runs first and up to two more operations on other keys in one transaction. The reference
// runs their commands one by one, and restores copies of the keys if a write fails.
func (m *comparison) transact(first operation, key string) (name string, keys []string) {
	ops := []operation{first}
	keys = []string{key}
	name = "a transaction with " + first.name
	for range 2 {
		if op, key := m.operation(); op.inTxn != nil && !slices.Contains(keys, key) {
			ops = append(ops, op)
			keys = append(keys, key)
			name += ", " + op.name
		}
	}
	results := make([]func() (any, error), len(ops))
	err := m.c.Transact(m.ctx, func(tx *Txn) error {
		for i, op := range ops {
			results[i] = op.inTxn(tx)
		}
		return nil
	})
	aborts := false
	for i, op := range ops {
		m.do("COPY", keys[i], "copy:"+keys[i])
		got := words(results[i]())
		want := op.want(got)
		isRead := strings.HasPrefix(op.name, "read")
		aborts = aborts || (!isRead && (want == wrongType || (want == failed && !op.mayMiss)))
		if err == nil || isRead {
			m.compare(op, got, want)
		}
	}
	if aborts != (err != nil) {
		m.t.Fatalf("%s returned %v, want an error: %v", name, err, aborts)
	}
	for _, key := range keys {
		if aborts {
			m.do("DEL", key)
			m.do("RENAME", "copy:"+key, key)
		}
		m.do("DEL", "copy:"+key)
	}
	return name, keys
}

// do runs a command in the reference database and returns the words of its reply.
func (m *comparison) do(command ...any) string {
	args := []any{}
	for _, arg := range command {
		if list, ok := arg.([]string); ok {
			for _, element := range list {
				args = append(args, element)
			}
		} else {
			args = append(args, fmt.Sprint(arg))
		}
	}
	reply := m.reference.Do(args...)
	switch {
	case strings.HasPrefix(reply, "-WRONGTYPE"):
		return wrongType
	case reply[0] == '-', reply == "$-1\r\n", reply == "*-1\r\n":
		return failed
	}
	return resptest.Words(reply)
}

// words converts the results of a method to the form that do returns.
func words(value any, err error) string {
	switch {
	case errors.Is(err, ErrWrongType):
		return wrongType
	case err != nil:
		return failed
	}
	var all []string
	switch value := value.(type) {
	case nil:
	case bool:
		return map[bool]string{false: "0", true: "1"}[value]
	case []byte:
		return string(value)
	case float64:
		return strings.ToLower(strings.TrimPrefix(fmt.Sprint(value), "+"))
	case Scored:
		return value.Member + " " + words(value.Score, nil)
	case []string:
		all = value
	case []Scored:
		for _, s := range value {
			all = append(all, words(s, nil))
		}
	case map[string]string:
		for _, field := range slices.Sorted(maps.Keys(value)) {
			all = append(all, field, value[field])
		}
	case []StreamMessage:
		for _, message := range value {
			all = append(all, message.ID, words(message.Fields, nil))
		}
	default:
		return fmt.Sprint(value)
	}
	return strings.Join(all, " ")
}

func sorted(text string) string {
	return strings.Join(slices.Sorted(strings.SplitSeq(text, " ")), " ")
}

// describeKey returns the type, contents and approximate expiry of a key.
func describeKey(c *resptest.Client, key string) string {
	minutes := func(command ...any) string {
		var ms float64
		if _, err := fmt.Sscan(c.Words(command...), &ms); err != nil || ms < 0 {
			return "never"
		}
		return fmt.Sprint(math.Round(ms / 60_000))
	}
	// A hash whose fields have all expired exists until the next sweep, which may come between the
	// reads of the two databases.
	if c.Words("TYPE", key) == "hash" && c.Words("HKEYS", key) == "" {
		time.Sleep(time.Second)
	}
	kind := c.Words("TYPE", key)
	var contents string
	switch kind {
	case "none":
		return kind
	case "string":
		contents = c.Words("GET", key)
	case "hash":
		for _, field := range elements {
			contents += c.Words("HGET", key, field) + " " + minutes("HPTTL", key, "FIELDS", "1", field) + " "
		}
	case "list":
		contents = c.Words("LRANGE", key, "0", "-1")
	case "set":
		contents = sorted(c.Words("SMEMBERS", key))
	case "zset":
		contents = c.Words("ZRANGE", key, "0", "-1", "WITHSCORES")
	case "stream":
		contents = c.Words("XRANGE", key, "-", "+")
		if pending := c.Do("XPENDING", key, "g"); pending[0] != '-' {
			contents += ", pending " + resptest.Words(pending)
		}
	default:
		contents = c.Words("JSON.GET", key)
	}
	return fmt.Sprintf("%s %q, expiring in %s minutes", kind, contents, minutes("PTTL", key))
}

var elements = []string{"a", "b", "1", ""}

func pick[T any](m *comparison, choices ...T) T { return choices[m.random.IntN(len(choices))] }

func (m *comparison) number() int64 {
	return pick[int64](m, 0, 1, 1, 2, 5, -1, -2, math.MaxInt64, math.MinInt64)
}

func (m *comparison) score() float64 {
	return pick(m, 0, 1, 2.5, -3, math.Inf(1), math.Inf(-1), math.NaN())
}

// list returns between zero and three elements.
func (m *comparison) list() (all []string) {
	for range m.random.IntN(4) {
		all = append(all, pick(m, elements...))
	}
	return all
}

// ttl returns a duration, and the milliseconds that it stands for. They are 0 if it is invalid.
func (m *comparison) ttl() (time.Duration, int64) {
	i := m.random.IntN(5)
	return []time.Duration{0, -time.Second, time.Microsecond, time.Hour, 2 * time.Hour}[i],
		[]int64{0, 0, 1, 3_600_000, 7_200_000}[i]
}

// operation returns a random operation and its key, which usually has the right type.
func (m *comparison) operation() (operation, string) {
	i := m.random.IntN(8)
	key := comparedKeys[i]
	if i == 7 || m.random.IntN(20) == 0 {
		key = pick(m, comparedKeys...)
	}
	generators := []func(string) []operation{
		m.stringOperations, m.hashOperations, m.listOperations, m.setOperations,
		m.sortedSetOperations, m.streamOperations, m.jsonOperations, m.keyOperations,
	}
	op := pick(m, generators[i](key)...)
	op.name += fmt.Sprintf(" on key %q", key)
	return op, key
}

// The following functions adapt methods and commands to the fields of an operation.

// later adapts the result of a queued write.
func later[T any](l *Later[T]) func() (any, error) {
	return func() (any, error) { return l.Result() }
}

// void adapts a queued write that has no result.
func void() (any, error) { return nil, nil }

// readOp returns an operation for a read, which calls method with the handle from outside or inside.
func readOp[H any](name string, outside H, inside func(*Txn) H, method func(H) (any, error), want func(string) string) operation {
	return operation{name: "read " + name, want: want,
		call: func() (any, error) { return method(outside) },
		inTxn: func(tx *Txn) func() (any, error) {
			value, err := method(inside(tx))
			return func() (any, error) { return value, err }
		},
	}
}

// reply expects the reply to a command.
func (m *comparison) reply(command ...any) func(string) string {
	return func(string) string { return m.do(command...) }
}

// convert expects the result of applying f to the reply, unless the command fails.
func convert(want func(string) string, f func(string) string) func(string) string {
	return func(got string) string {
		reply := want(got)
		if reply == failed || reply == wrongType {
			return reply
		}
		return f(reply)
	}
}

// success expects only the same success or failure as the command.
func (m *comparison) success(command ...any) func(string) string {
	return convert(m.reply(command...), func(string) string { return "" })
}

// unless expects the given result, and no change, if the condition holds.
func unless(condition bool, result string, otherwise func(string) string) func(string) string {
	if condition {
		return func(string) string { return result }
	}
	return otherwise
}

// nonzero expects success if the reply is not 0.
func nonzero(want func(string) string) func(string) string {
	return convert(want, func(reply string) string { return map[bool]string{true: failed}[reply == "0"] })
}

func (m *comparison) stringOperations(key string) []operation {
	c, ctx := m.c, m.ctx
	value := pick(m, elements...)
	delta := m.number()
	ttl, ms := m.ttl()
	at := time.Now().Add(pick(m, -time.Hour, time.Hour))
	i := m.random.IntN(7)
	expiry := [][]Option{
		nil, {WithTTL(ttl)}, {WithExpireAt(at)}, {WithExpireAt(time.Time{})}, {KeepTTL()},
		{WithTTL(time.Hour), KeepTTL()}, {WithExpireAt(at), WithExpireAt(time.Time{})},
	}[i]
	set := []any{"SET", key, value, [][]string{
		nil, {"PX", fmt.Sprint(ms)}, {"PXAT", fmt.Sprint(at.UnixMilli())}, nil, {"KEEPTTL"},
		{"PX", "3600000", "KEEPTTL"}, nil,
	}[i]}
	put := func(opts ...Option) func() (any, error) {
		return func() (any, error) {
			_, err := c.Put(ctx, key, []byte(value), append(opts, expiry...)...)
			return nil, err
		}
	}
	type getter func(ctx context.Context, key string) ([]byte, error)
	get := getter(func(ctx context.Context, key string) ([]byte, error) { return c.Get(ctx, key) })
	return []operation{
		readOp("Get", get, func(tx *Txn) getter { return tx.Get }, func(f getter) (any, error) { return f(ctx, key) }, m.reply("GET", key)),
		{name: fmt.Sprint("Put like ", set), call: put(), want: m.success(set...),
			inTxn: func(tx *Txn) func() (any, error) { tx.Put(key, []byte(value), expiry...); return void }},
		{name: fmt.Sprint("Put if absent like ", set), call: put(IfAbsent()), want: m.success(append(set, "NX")...)},
		{name: fmt.Sprint("Put if present like ", set), call: put(IfPresent()), want: m.success(append(set, "XX")...)},
		{name: fmt.Sprint("Batch.Put like ", set), want: m.success(set...),
			call: m.batch(func(b *Batch) { b.Put(key, []byte(value), expiry...) })},
		{name: "writing an entry back", want: m.success("GET", key), call: func() (any, error) {
			e, err := c.GetEntry(ctx, key)
			if err == nil {
				_, err = c.CompareAndPut(ctx, e.Key, e.Version, e.Value, WithExpireAt(e.ExpiresAt))
			}
			return nil, err
		}},
		{name: fmt.Sprint("Increment ", delta), want: m.reply("INCRBY", key, delta),
			call:  func() (any, error) { return c.Increment(ctx, key, delta) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.Increment(key, delta)) }},
		{name: fmt.Sprint("GetAndExpire ", ttl), want: unless(ms == 0, failed, m.reply("GETEX", key, "PX", ms)),
			call: func() (any, error) {
				value, version, err := c.GetAndExpire(ctx, key, ttl)
				if ttl >= time.Hour && err == nil {
					m.subject.WantWords(fmt.Sprint(version), "VEGA", "VERSION", key)
				}
				return value, err
			}},
	}
}

// batch returns a function that executes a batch with a single write.
func (m *comparison) batch(add func(*Batch)) func() (any, error) {
	return func() (any, error) {
		var b Batch
		add(&b)
		results, err := m.c.Batch(m.ctx, &b)
		if err != nil {
			return nil, err
		}
		return nil, results[0].Err()
	}
}

func (m *comparison) keyOperations(key string) []operation {
	c, ctx := m.c, m.ctx
	ttl, ms := m.ttl()
	at := time.Now().Add(pick(m, -time.Hour, time.Hour))
	noVersion := func(_ uint64, err error) (any, error) { return nil, err }
	expire := unless(ms == 0, failed, nonzero(m.reply("PEXPIRE", key, ms)))
	persist := func(got string) string { m.do("PERSIST", key); return nonzero(m.reply("EXISTS", key))(got) }
	ops := []operation{
		{name: "Delete", want: m.reply("DEL", key), call: func() (any, error) { return c.Delete(ctx, key) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.Delete(key)) }},
		{name: fmt.Sprint("Expire ", ttl), want: expire, call: func() (any, error) { return noVersion(c.Expire(ctx, key, ttl)) }},
		{name: fmt.Sprint("Batch.Expire ", ttl), want: expire, call: m.batch(func(b *Batch) { b.Expire(key, ttl) })},
		{name: fmt.Sprint("ExpireAt ", at), want: nonzero(m.reply("PEXPIREAT", key, at.UnixMilli())),
			call: func() (any, error) { return noVersion(c.ExpireAt(ctx, key, at)) }},
		{name: "ExpireAt the zero time", want: persist, call: func() (any, error) { return noVersion(c.ExpireAt(ctx, key, time.Time{})) }},
		{name: "Persist", want: persist, call: func() (any, error) { return noVersion(c.Persist(ctx, key)) }},
		{name: "Count", want: m.reply("EXISTS", comparedKeys), call: func() (any, error) {
			// Count includes expired keys until they have been removed.
			for _, key := range comparedKeys {
				if m.subject.Int("EXISTS", key) == 0 {
					m.subject.Do("DEL", key)
				}
			}
			return c.Count(ctx)
		}},
		{name: "Scan", want: m.reply("KEYS", "*"), unordered: true, call: func() (any, error) {
			var keys []string
			for e, err := range c.Scan(ctx, WithAllTypes()) {
				if err != nil {
					return nil, err
				}
				keys = append(keys, e.Key)
			}
			return keys, nil
		}},
		{name: "DoRaw", want: m.reply("TYPE", key), call: func() (any, error) {
			reply, err := c.DoRaw(ctx, [][]byte{[]byte("TYPE"), []byte(key)}, true, 2)
			return resptest.Words(string(reply)), err
		}},
		{name: "a script without keys", want: m.reply("EXISTS", key), call: func() (any, error) {
			return NewScript("return redis.call('EXISTS', ARGV[1])").Run(ctx, c, nil, key)
		}},
	}
	if m.random.IntN(4) == 0 {
		ops = append(ops, operation{name: "Flush", want: m.success("FLUSHDB", "SYNC"), call: func() (any, error) { return nil, c.Flush(ctx) }})
	}
	return ops
}

func (m *comparison) hashOperations(key string) []operation {
	h, ctx := m.c.Hash(key), m.ctx
	field := pick(m, elements...)
	value := pick(m, elements...)
	fields := m.list()
	delta := m.number()
	ttl, ms := m.ttl()
	values := map[string]string{}
	var pairs []string
	for _, field := range fields {
		values[field] = value
		pairs = append(pairs, field, value)
	}
	read := func(name string, method func(HashReader) (any, error), command ...any) operation {
		op := readOp(name, h.HashReader, func(tx *Txn) HashReader { return tx.Hash(key).HashReader }, method, m.reply(command...))
		op.unordered = true
		return op
	}
	expired := convert(m.reply("HPEXPIRE", key, ms, "FIELDS", len(fields), fields), func(reply string) string {
		return map[bool]string{false: failed}[slices.Contains(strings.Fields(reply), "1")]
	})
	return []operation{
		read("Get", func(h HashReader) (any, error) { return h.Get(ctx, field) }, "HGET", key, field),
		read("All", func(h HashReader) (any, error) { return h.All(ctx) }, "HGETALL", key),
		read("Fields", func(h HashReader) (any, error) { return h.Fields(ctx) }, "HKEYS", key),
		read("Has", func(h HashReader) (any, error) { return h.Has(ctx, field) }, "HEXISTS", key, field),
		read("Len", func(h HashReader) (any, error) { return h.Len(ctx) }, "HLEN", key),
		read("GetMany", func(h HashReader) (any, error) {
			found, err := h.GetMany(ctx, "none", field)
			if value, ok := found[field]; ok {
				return []string{"nil", value}, err
			}
			return "nil nil", err
		}, "HMGET", key, "none", field),
		{name: "Hash.Set", want: m.success("HSET", key, field, value),
			call:  func() (any, error) { return nil, h.Set(ctx, field, value) },
			inTxn: func(tx *Txn) func() (any, error) { tx.Hash(key).Set(field, value); return void }},
		{name: fmt.Sprint("SetMany ", values), want: unless(len(fields) == 0, "", m.success("HSET", key, pairs)),
			call:  func() (any, error) { return nil, h.SetMany(ctx, values) },
			inTxn: func(tx *Txn) func() (any, error) { tx.Hash(key).SetMany(values); return void }},
		{name: "SetIfAbsent", want: m.reply("HSETNX", key, field, value), call: func() (any, error) { return h.SetIfAbsent(ctx, field, value) }},
		{name: fmt.Sprint("Hash.Delete ", fields), want: unless(len(fields) == 0, "0", m.reply("HDEL", key, fields)),
			call:  func() (any, error) { return h.Delete(ctx, fields...) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.Hash(key).Delete(fields...)) }},
		{name: fmt.Sprint("Hash.Increment ", delta), want: m.reply("HINCRBY", key, field, delta),
			call:  func() (any, error) { return h.Increment(ctx, field, delta) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.Hash(key).Increment(field, delta)) }},
		{name: fmt.Sprint("ExpireFields ", ttl, fields), want: unless(ms == 0, failed, unless(len(fields) == 0, "", expired)),
			call: func() (any, error) { return nil, h.ExpireFields(ctx, ttl, fields...) }},
	}
}

func (m *comparison) listOperations(key string) []operation {
	l, ctx := m.c.List(key), m.ctx
	element := pick(m, elements...)
	all := m.list()
	from := m.number()
	to := m.number()
	read := func(name string, method func(ListReader) (any, error), command ...any) operation {
		return readOp(name, l.ListReader, func(tx *Txn) ListReader { return tx.List(key).ListReader }, method, m.reply(command...))
	}
	push := func(name string) func(string) string {
		if len(all) == 0 {
			return m.reply("LLEN", key)
		}
		return m.reply(name, key, all)
	}
	return []operation{
		read("Len", func(l ListReader) (any, error) { return l.Len(ctx) }, "LLEN", key),
		read("At", func(l ListReader) (any, error) { return l.At(ctx, from) }, "LINDEX", key, from),
		read("Range", func(l ListReader) (any, error) { return l.Range(ctx, from, to) }, "LRANGE", key, from, to),
		{name: fmt.Sprint("PushLeft ", all), want: push("LPUSH"), call: func() (any, error) { return l.PushLeft(ctx, all...) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.List(key).PushLeft(all...)) }},
		{name: fmt.Sprint("PushRight ", all), want: push("RPUSH"), call: func() (any, error) { return l.PushRight(ctx, all...) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.List(key).PushRight(all...)) }},
		{name: "PopLeft", mayMiss: true, want: m.reply("LPOP", key), call: func() (any, error) { return l.PopLeft(ctx) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.List(key).PopLeft()) }},
		{name: "PopRight", mayMiss: true, want: m.reply("RPOP", key), call: func() (any, error) { return l.PopRight(ctx) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.List(key).PopRight()) }},
		{name: "PopLeftTo", want: m.reply("LMOVE", key, "", "LEFT", "RIGHT"), call: func() (any, error) { return l.PopLeftTo(ctx, "") }},
		{name: "SetAt", want: m.success("LSET", key, from, element), call: func() (any, error) { return nil, l.SetAt(ctx, from, element) }},
		{name: "List.Trim", want: m.success("LTRIM", key, from, to), call: func() (any, error) { return nil, l.Trim(ctx, from, to) }},
		{name: "List.Remove", want: m.reply("LREM", key, 0, element), call: func() (any, error) { return l.Remove(ctx, element) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.List(key).Remove(element)) }},
	}
}

func (m *comparison) setOperations(key string) []operation {
	s, ctx := m.c.Set(key), m.ctx
	member := pick(m, elements...)
	members := m.list()
	// The other set is never written by the same transaction, which could not read it afterward.
	others := pick(m, nil, []string{key}, []string{"missing"})
	read := func(name string, method func(SetReader) (any, error), command ...any) operation {
		op := readOp(name, s.SetReader, func(tx *Txn) SetReader { return tx.Set(key).SetReader }, method, m.reply(command...))
		op.unordered = true
		return op
	}
	count := pick[int64](m, -1, 0, 100)
	return []operation{
		read("Has", func(s SetReader) (any, error) { return s.Has(ctx, member) }, "SISMEMBER", key, member),
		read("Len", func(s SetReader) (any, error) { return s.Len(ctx) }, "SCARD", key),
		read("Members", func(s SetReader) (any, error) { return s.Members(ctx) }, "SMEMBERS", key),
		read("Random", func(s SetReader) (any, error) { return s.Random(ctx, count) }, "SRANDMEMBER", key, max(count, 0)),
		read("Union", func(s SetReader) (any, error) { return s.Union(ctx, others...) }, "SUNION", key, others),
		read("Intersection", func(s SetReader) (any, error) { return s.Intersection(ctx, others...) }, "SINTER", key, others),
		read("Difference", func(s SetReader) (any, error) { return s.Difference(ctx, others...) }, "SDIFF", key, others),
		{name: fmt.Sprint("Set.Add ", members), want: unless(len(members) == 0, "0", m.reply("SADD", key, members)),
			call:  func() (any, error) { return s.Add(ctx, members...) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.Set(key).Add(members...)) }},
		{name: fmt.Sprint("Set.Remove ", members), want: unless(len(members) == 0, "0", m.reply("SREM", key, members)),
			call:  func() (any, error) { return s.Remove(ctx, members...) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.Set(key).Remove(members...)) }},
		{name: "Set.Pop", call: func() (any, error) { return s.Pop(ctx) }, want: func(got string) string {
			if m.do("SREM", key, got) == "1" {
				return got
			}
			return m.do("SPOP", key)
		}},
	}
}

func (m *comparison) sortedSetOperations(key string) []operation {
	z, ctx := m.c.SortedSet(key), m.ctx
	member := pick(m, elements...)
	members := m.list()
	low := m.score()
	high := m.score()
	from := m.number()
	to := m.number()
	read := func(name string, method func(SortedSetReader) (any, error), want func(string) string) operation {
		return readOp(name, z.SortedSetReader, func(tx *Txn) SortedSetReader { return tx.SortedSet(key).SortedSetReader }, method, want)
	}
	pop := func(name string) func(string) string {
		return convert(m.reply(name, key), func(reply string) string { return cmp.Or(reply, failed) })
	}
	return []operation{
		read("Score", func(z SortedSetReader) (any, error) { return z.Score(ctx, member) }, m.reply("ZSCORE", key, member)),
		read("Rank", func(z SortedSetReader) (any, error) { return z.Rank(ctx, member) }, m.reply("ZRANK", key, member)),
		read("RankFromTop", func(z SortedSetReader) (any, error) { return z.RankFromTop(ctx, member) }, m.reply("ZREVRANK", key, member)),
		read("Len", func(z SortedSetReader) (any, error) { return z.Len(ctx) }, m.reply("ZCARD", key)),
		read("Count", func(z SortedSetReader) (any, error) { return z.Count(ctx, low, high) }, m.reply("ZCOUNT", key, low, high)),
		read("Range", func(z SortedSetReader) (any, error) { return z.Range(ctx, from, to) }, m.reply("ZRANGE", key, from, to, "WITHSCORES")),
		read("Highest", func(z SortedSetReader) (any, error) { return z.Highest(ctx, to) },
			unless(to <= 0, "", m.reply("ZREVRANGEBYSCORE", key, "+inf", "-inf", "WITHSCORES", "LIMIT", 0, to))),
		read("Between", func(z SortedSetReader) (any, error) { return z.Between(ctx, low, high, to) },
			m.reply("ZRANGEBYSCORE", key, low, high, "WITHSCORES", "LIMIT", 0, to)),
		{name: fmt.Sprint("SortedSet.Add ", low), want: m.success("ZADD", key, low, member),
			call: func() (any, error) { return nil, z.Add(ctx, member, low) },
			inTxn: func(tx *Txn) func() (any, error) {
				tx.SortedSet(key).Add(Scored{Member: member, Score: low})
				return void
			}},
		{name: fmt.Sprint("AddMany ", low, high), want: m.success("ZADD", key, low, "a", high, member), call: func() (any, error) {
			return nil, z.AddMany(ctx, Scored{Member: "a", Score: low}, Scored{Member: member, Score: high})
		}},
		{name: fmt.Sprint("SortedSet.Increment ", low), want: m.reply("ZINCRBY", key, low, member),
			call:  func() (any, error) { return z.Increment(ctx, member, low) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.SortedSet(key).Increment(member, low)) }},
		{name: fmt.Sprint("SortedSet.Remove ", members), want: unless(len(members) == 0, "0", m.reply("ZREM", key, members)),
			call:  func() (any, error) { return z.Remove(ctx, members...) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.SortedSet(key).Remove(members...)) }},
		{name: "RemoveBetween", want: m.reply("ZREMRANGEBYSCORE", key, low, high), call: func() (any, error) { return z.RemoveBetween(ctx, low, high) }},
		{name: "PopLowest", want: pop("ZPOPMIN"), call: func() (any, error) { return z.PopLowest(ctx) }},
		{name: "PopHighest", want: pop("ZPOPMAX"), call: func() (any, error) { return z.PopHighest(ctx) }},
	}
}

func (m *comparison) streamOperations(key string) []operation {
	s, ctx := m.c.Stream(key), m.ctx
	group := s.Group("g")
	limit := pick[int64](m, -1, 0, 1, 1, 2, math.MaxInt64)
	fields := pick(m, nil, map[string]string{"f": "v"}, map[string]string{"": ""})
	after := pick(m, "0", "$", "nonsense")
	idle := pick(m, -time.Second, time.Microsecond, 24*time.Hour, 24*time.Hour)
	var ids []string // the newest ID, if any
	if newest := m.do("XREVRANGE", key, "+", "-", "COUNT", 1); strings.Contains(newest, "-") {
		ids = strings.Fields(newest)[:m.random.IntN(2)]
	}
	read := func(name string, method func(StreamReader) (any, error), want func(string) string) operation {
		name = fmt.Sprint(name, " with limit ", limit)
		return readOp(name, s.StreamReader, func(tx *Txn) StreamReader { return tx.Stream(key).StreamReader }, method, want)
	}
	withoutKey := func(command ...any) func(string) string {
		return unless(limit <= 0, failed, convert(m.reply(command...), func(reply string) string { return reply[len(key)+1:] }))
	}
	// XRANGE replies with a null instead of an empty array if the count is 0.
	upTo := func(command ...any) func(string) string {
		return func(string) string { return strings.TrimSuffix(m.do(command...), failed) }
	}
	add := func(got string) string {
		args := []any{"XADD", key, "*"}
		if strings.Contains(got, "-") {
			args[2] = got
		}
		for name, value := range fields {
			args = append(args, name, value)
		}
		return m.do(args...)
	}
	// claim asks for one message at a time.
	claim := func(string) string {
		var claimed []string
		for cursor := "0"; cursor != "0-0" && int64(len(claimed)) < limit; {
			reply := m.reference.Do("XAUTOCLAIM", key, "g", "live", fmt.Sprint(max(idle.Milliseconds(), 1)), cursor, "COUNT", "1")
			if reply[0] == '-' {
				return m.do("XPENDING", key, "g")
			}
			parts := resptest.Elements(reply)
			cursor = resptest.Words(parts[0])
			if message := resptest.Words(parts[1]); message != "" {
				claimed = append(claimed, message)
			}
		}
		return strings.Join(claimed, " ")
	}
	// abandon leaves a dozen pending messages in both databases, of which only the last is old.
	abandon := func() (any, error) {
		now := time.Now().UnixMilli() - 1
		for _, c := range []*resptest.Client{m.subject, m.reference} {
			c.Do("XGROUP", "CREATE", key, "g", "0", "MKSTREAM")
			for i := range 12 {
				c.Do("XADD", key, fmt.Sprint(now, "-", 100+i), "f", "v")
			}
			c.Do("XREADGROUP", "GROUP", "g", "dead", "STREAMS", key, ">")
			c.Do("XCLAIM", key, "g", "dead", "0", fmt.Sprint(now, "-111"), "IDLE", "100000000")
		}
		return nil, nil
	}
	return []operation{
		read("Len", func(s StreamReader) (any, error) { return s.Len(ctx) }, m.reply("XLEN", key)),
		read("Range", func(s StreamReader) (any, error) { return s.Range(ctx, "-", "+", limit) },
			upTo("XRANGE", key, "-", "+", map[bool][]string{true: {"COUNT", fmt.Sprint(limit)}}[limit >= 0])),
		read("Newest", func(s StreamReader) (any, error) { return s.Newest(ctx, limit) }, upTo("XREVRANGE", key, "+", "-", "COUNT", limit)),
		read("After", func(s StreamReader) (any, error) { return s.After(ctx, after, limit) }, withoutKey("XREAD", "COUNT", limit, "STREAMS", key, after)),
		{name: fmt.Sprint("Stream.Add ", fields), want: add, call: func() (any, error) { return s.Add(ctx, fields) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.Stream(key).Add(fields)) }},
		{name: "Stream.Trim", want: m.reply("XTRIM", key, "MAXLEN", limit), call: func() (any, error) { return s.Trim(ctx, limit) }},
		{name: "Stream.Delete", want: unless(len(ids) == 0, "0", m.reply("XDEL", key, ids)), call: func() (any, error) { return s.Delete(ctx, ids...) }},
		{name: "Create", want: m.success("XGROUP", "CREATE", key, "g", after, "MKSTREAM"), call: func() (any, error) { return nil, group.Create(ctx, after) }},
		{name: fmt.Sprint("Group.Read ", limit), want: withoutKey("XREADGROUP", "GROUP", "g", "dead", "COUNT", limit, "STREAMS", key, ">"),
			call: func() (any, error) { return group.Read(ctx, "dead", limit) }},
		{name: "Ack", want: unless(len(ids) == 0, "0", m.reply("XACK", key, "g", ids)), call: func() (any, error) { return group.Ack(ctx, ids...) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.Stream(key).Ack("g", ids...)) }},
		{name: fmt.Sprint("Claim ", idle, limit), want: unless(limit <= 0 || idle < 0, failed, claim),
			call: func() (any, error) { return group.Claim(ctx, "live", idle, limit) }},
		{name: "abandoning a message", call: abandon, want: func(string) string { return "" }},
	}
}

func (m *comparison) jsonOperations(key string) []operation {
	j, ctx := m.c.JSON(key), m.ctx
	const document = `{"a":{"n":1,"l":[]},"l":[{"n":2},{"n":"x"},{"n":3}],"n":4,"a?":{}}`
	path := pick(m, "$", "$.n", "$.l", "$.a.n", "$.a.l", "$.no", "$.no.such", "$.n.b", "$.l[0]", "$.l[9]", "$['a?'].b.c",
		"$.a:b.c", "$..n", "$..l", "$.*", "$..no", "$.l[*].n", "$.l[0:2].n", "$.l[?(@.n==2)].n", "$.l[?(@.n==2)]", "$.")
	text := pick(m, `7`, `null`, `[1]`, `{"n":5}`, `{"n":null}`)
	if path == "$" {
		text = document
	}
	value := json.RawMessage(text)
	delta := m.number()
	// first expects the first element of the reply that is not null.
	first := func(command ...any) func(string) string {
		return convert(m.reply(command...), func(reply string) string {
			for element := range strings.FieldsFuncSeq(reply, func(r rune) bool { return strings.ContainsRune("[], ", r) }) {
				if element != "null" && element != "nil" {
					return element
				}
			}
			return failed
		})
	}
	create := operation{name: "creating a document", want: m.success("JSON.SET", key, "$", document),
		call: func() (any, error) { return nil, j.Set(ctx, "$", json.RawMessage(document)) }}
	return []operation{
		create,
		readOp("GetAll "+path, j.JSONReader, func(tx *Txn) JSONReader { return tx.JSON(key).JSONReader }, func(j JSONReader) (any, error) {
			var all json.RawMessage
			err := j.GetAll(ctx, path, &all)
			return string(all), err
		}, m.reply("JSON.GET", key, path)),
		{name: "JSON.Set " + path + " " + text, want: m.success("JSON.SET", key, path, text),
			call:  func() (any, error) { return nil, j.Set(ctx, path, value) },
			inTxn: func(tx *Txn) func() (any, error) { tx.JSON(key).Set(path, value); return void }},
		{name: "Merge " + path + " " + text, want: m.success("JSON.MERGE", key, path, text),
			call:  func() (any, error) { return nil, j.Merge(ctx, path, value) },
			inTxn: func(tx *Txn) func() (any, error) { tx.JSON(key).Merge(path, value); return void }},
		{name: "JSON.Delete " + path, want: m.reply("JSON.DEL", key, path), call: func() (any, error) { return j.Delete(ctx, path) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.JSON(key).Delete(path)) }},
		{name: fmt.Sprint("JSON.Increment ", path, " ", delta), want: first("JSON.NUMINCRBY", key, path, delta),
			call:  func() (any, error) { return j.Increment(ctx, path, delta) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.JSON(key).Increment(path, delta)) }},
		{name: "Append " + path + " " + text, want: first("JSON.ARRAPPEND", key, path, text),
			call:  func() (any, error) { return j.Append(ctx, path, value) },
			inTxn: func(tx *Txn) func() (any, error) { return later(tx.JSON(key).Append(path, value)) }},
	}
}
