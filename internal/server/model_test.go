//go:build integration || long

package server_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// model is a reference implementation of a session. It executes commands one at a time on plain
// maps, and a real session must produce the same replies, however it batches and overlaps the
// commands of a pipeline. The embedded modelDatabase is the currently selected database.
type model struct {
	modelDatabase
	databases  [3]modelDatabase
	clientName string
}

type modelDatabase struct {
	data map[string]string
	ttl  map[string]int
}

// newModel returns a model whose database 0 contains a copy of data.
func newModel(data map[string]string) *model {
	m := &model{}
	for i := range m.databases {
		m.databases[i] = modelDatabase{map[string]string{}, map[string]int{}}
	}
	maps.Copy(m.databases[0].data, data)
	m.modelDatabase = m.databases[0]
	return m
}

func integer(n int) string { return fmt.Sprintf(":%d\r\n", n) }

const (
	modelNil    = "$-1\r\n"
	modelOK     = "+OK\r\n"
	modelNotInt = "-ERR value is not an integer or out of range\r\n"
)

func (m *model) get(key string) string {
	if v, ok := m.data[key]; ok {
		return resptest.Bulk(v)
	}
	return modelNil
}

func (m *model) set(key, value string) {
	m.data[key] = value
	delete(m.ttl, key)
}

func (m *model) remove(key string) bool {
	_, ok := m.data[key]
	delete(m.data, key)
	delete(m.ttl, key)
	return ok
}

func (m *model) count(keys []string, f func(string) bool) string {
	n := 0
	for _, k := range keys {
		if f(k) {
			n++
		}
	}
	return integer(n)
}

func (m *model) has(key string) bool { _, ok := m.data[key]; return ok }

// do executes one command and returns its reply.
func (m *model) do(args []string) string {
	switch args[0] {
	case "SET":
		m.set(args[1], args[2])
		return modelOK
	case "SETGET":
		old := m.get(args[1])
		m.set(args[1], args[2])
		return old
	case "SETNX":
		if m.has(args[1]) {
			return integer(0)
		}
		m.set(args[1], args[2])
		return integer(1)
	case "GET":
		return m.get(args[1])
	case "GETDEL":
		old := m.get(args[1])
		m.remove(args[1])
		return old
	case "APPEND":
		m.data[args[1]] += args[2]
		return integer(len(m.data[args[1]]))
	case "STRLEN":
		return integer(len(m.data[args[1]]))
	case "INCR":
		n := 0
		if old, ok := m.data[args[1]]; ok {
			var err error
			if n, err = strconv.Atoi(old); err != nil {
				return modelNotInt
			}
		}
		m.data[args[1]] = strconv.Itoa(n + 1)
		return integer(n + 1)
	case "DEL":
		return m.count(args[1:], m.remove)
	case "EXISTS":
		return m.count(args[1:], m.has)
	case "MSET":
		for i := 1; i < len(args); i += 2 {
			m.set(args[i], args[i+1])
		}
		return modelOK
	case "MGET":
		var values []string
		for _, k := range args[1:] {
			values = append(values, m.get(k))
		}
		return resptest.Array(values...)
	case "EXPIRE":
		if !m.has(args[1]) {
			return integer(0)
		}
		m.ttl[args[1]], _ = strconv.Atoi(args[2])
		return integer(1)
	case "PERSIST":
		return m.count(args[1:], func(k string) bool { _, ok := m.ttl[k]; delete(m.ttl, k); return ok })
	case "TTL":
		if t, ok := m.ttl[args[1]]; ok {
			return integer(t)
		}
		if m.has(args[1]) {
			return integer(-1)
		}
		return integer(-2)
	}
	return m.doServer(args)
}

// doServer is like do, for commands that do not read or write individual keys.
func (m *model) doServer(args []string) string {
	switch args[0] {
	case "PING":
		return "+PONG\r\n"
	case "ECHO":
		return resptest.Bulk(args[1])
	case "DBSIZE":
		return integer(len(m.data))
	case "KEYS":
		if m.has(args[1]) {
			return "*1\r\n" + resptest.Bulk(args[1])
		}
		return "*0\r\n"
	case "FLUSHDB":
		clear(m.data)
		clear(m.ttl)
		return modelOK
	case "FLUSHALL":
		for _, db := range m.databases {
			clear(db.data)
			clear(db.ttl)
		}
		return modelOK
	case "SETNAME":
		m.clientName = args[1]
		return modelOK
	case "GETNAME":
		if m.clientName == "" {
			return modelNil
		}
		return resptest.Bulk(m.clientName)
	case "RESET":
		m.clientName = ""
		m.modelDatabase = m.databases[0]
		return "+RESET\r\n"
	case "SELECT":
		db, _ := strconv.Atoi(args[1])
		if db >= len(m.databases) {
			return "-ERR DB index is out of range\r\n"
		}
		m.modelDatabase = m.databases[db]
		return modelOK
	case "AUTH":
		return modelOK
	case "GETX":
		return "-ERR unknown command 'GETX', with args beginning with: 'a' \r\n"
	case "TWO":
		return "-ERR wrong number of arguments for 'get' command\r\n"
	}
	panic(args[0])
}

// wireForm translates one of the model's pseudo-commands to the real command. SETGET is SET with
// the GET option, GETX is an unknown command, and TWO is a GET with too many arguments. Other
// commands are returned unchanged.
func wireForm(args []string) []string {
	switch args[0] {
	case "SETGET":
		return []string{"set", args[1], args[2], "GET"}
	case "SETNAME", "GETNAME":
		return append([]string{"CLIENT"}, args...)
	case "AUTH":
		return []string{"AUTH", "default", "anything"}
	case "GETX":
		return []string{"GETX", "a"}
	case "TWO":
		return []string{"GET", "a", "b"}
	}
	return args
}

// modelKeys is a small set of keys, some of which share a partition or a lock stripe.
var modelKeys = []string{"a", "b", "c", "{a}1", "{a}2", "d", "e"}

func drawCommand(t *rapid.T) []string {
	key := func() string { return rapid.SampledFrom(modelKeys).Draw(t, "key") }
	value := func() string {
		if rapid.IntRange(0, 20).Draw(t, "large") == 0 {
			return strings.Repeat("v", rapid.SampledFrom([]int{5000, 90_000, 180_000}).Draw(t, "size"))
		}
		return rapid.SampledFrom([]string{"1", "2", "xyz", "", "long enough to be a value", "\r\n*1\r\n"}).Draw(t,
			"value")
	}
	keys := func() []string {
		return rapid.SliceOfN(rapid.Custom(func(*rapid.T) string { return key() }), 1, 5).Draw(t, "keys")
	}
	name := rapid.SampledFrom([]string{
		"SET", "SET", "SET", "GET", "GET", "GET", "INCR", "INCR", "INCR", "DEL", "MSET", "MGET", "SETGET", "SETNX",
		"GETDEL", "APPEND", "STRLEN", "EXISTS",
		"EXPIRE", "PERSIST", "TTL", "PING", "ECHO", "DBSIZE", "KEYS", "FLUSHALL", "FLUSHDB", "SETNAME", "GETNAME",
		"RESET", "SELECT", "SELECT", "AUTH", "GETX", "TWO",
	}).Draw(t, "command")
	switch name {
	case "SET", "SETGET", "SETNX", "APPEND":
		return []string{name, key(), value()}
	case "DEL", "EXISTS", "MGET":
		return append([]string{name}, keys()...)
	case "MSET":
		args := []string{name}
		for _, k := range keys() {
			args = append(args, k, value())
		}
		return args
	case "EXPIRE":
		return []string{name, key(), strconv.Itoa(rapid.IntRange(1, 1000).Draw(t, "seconds"))}
	case "ECHO":
		return []string{name, value()}
	case "SETNAME":
		return []string{name, key()}
	case "SELECT":
		return []string{name, rapid.SampledFrom([]string{"0", "1", "2", "16"}).Draw(t, "db")}
	case "GET", "INCR", "GETDEL", "STRLEN", "PERSIST", "TTL", "KEYS":
		return []string{name, key()}
	}
	return []string{name}
}

// appendCommand appends the encoding of a command to dst. It uses the inline format if inline is
// true and the arguments allow it, and a RESP array otherwise.
func appendCommand(dst []byte, args []string, inline bool) []byte {
	args = wireForm(args)
	text := strings.Join(args, " ")
	if inline && len(text) < 10_000 && len(strings.Fields(text)) == len(args) && !strings.Contains(text, "\n") {
		return append(append(dst, text...), "\r\n"...)
	}
	return append(dst, resptest.Command(args)...)
}

// This test sends random pipelines split at random points, while completed writes are delivered and
// output is drained at random times. The replies must match the model, which executes the commands
// one at a time.
func TestPipelines_MatchSequentialExecution(t *testing.T) {
	for name, o := range harness.Policies() {
		// The ballast is unrelated data that makes the data set large enough to enable prefetching.
		for _, ballast := range []int{0, harness.PrefetchBytes} {
			t.Run(fmt.Sprint(name, "/ballast=", ballast), func(t *testing.T) {
				h := harness.New(t, o)
				base := newModel(nil)
				for i := range ballast / (500 << 10) {
					base.set(fmt.Sprint("ballast-", i), strings.Repeat("b", 512<<10))
					h.Connect().SetLarge(fmt.Sprint("ballast-", i), 512<<10)
				}
				property.Check(t, func(rt *rapid.T) {
					c := h.Connect()
					defer h.Server.Remove(c.Session)
					m := newModel(base.data)
					c.DoAll("SELECT 1", "FLUSHDB", "SELECT 2", "FLUSHDB", "SELECT 0",
						"DEL "+strings.Join(modelKeys, " "))
					var input []byte
					var want strings.Builder
					var sent []string
					for range rapid.IntRange(1, 60).Draw(rt, "commands") {
						args := drawCommand(rt)
						// A flush would delete the ballast, which later iterations rely on.
						if strings.HasPrefix(args[0], "FLUSH") && ballast > 0 {
							continue
						}
						input = appendCommand(input, args, rapid.Bool().Draw(rt, "line"))
						want.WriteString(m.do(args))
						sent = append(sent, fmt.Sprintf("%.60q", args))
					}
					rng := rand.New(rand.NewPCG(rapid.Uint64().Draw(rt, "interleaving"), 0))
					got := drive(c, rng, input)
					if got != want.String() {
						at := 0
						for at < min(len(got), want.Len()) && got[at] == want.String()[at] {
							at++
						}
						rt.Fatalf("replies differ after %d bytes: got %.100q, want %.100q\n%s", at, got[at:],
							want.String()[at:], strings.Join(sent, "\n"))
					}
				})
			})
		}
	}
}

// drive feeds input to the session in random pieces, interleaved with the other calls that a
// network driver makes, and returns all of the session's output.
func drive(c *harness.Conn, rng *rand.Rand, input []byte) string {
	for len(input) > 0 {
		// Randomly feed input (0 and 1), deliver a completed request (2), resume a paused session
		// (3) or collect output (4).
		switch rng.IntN(5) {
		case 0, 1:
			// Choose the magnitude first, so that both tiny and very large pieces are common.
			n := min(len(input), 1+rng.IntN(1<<rng.IntN(20)))
			c.Session.Input(input[:n])
			clear(input[:n]) // the session must not retain its input
			input = input[n:]
		case 2:
			select {
			case w := <-c.Delivered:
				c.Session.Complete(w)
			default:
			}
		case 3:
			c.Session.Resume()
			c.FlushLog()
		case 4:
			c.FlushLog()
			c.Collect()
		}
	}
	c.Settle()
	if c.Session.Queue.Open != 0 || c.Session.Paused() || c.Session.Queue.Head != nil {
		c.T.Fatalf("after settling, %d replies are pending and Paused = %v, want 0 and false",
			c.Session.Queue.Open, c.Session.Paused())
	}
	return c.Take()
}
