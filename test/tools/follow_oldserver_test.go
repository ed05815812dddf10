//go:build integration || long

package tools

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file contains the fixtures for tests of live migration, in which package follow replicates a
// Redis server into VegaDB and then switches over to it.

// A fakeRedis is a fake Redis master with one replica, used as the source of a migration. It stores
// its data in a VegaDB node, and the test controls the contents of its replication stream.
type fakeRedis struct {
	redis.Server
	data         *vegaNode
	acknowledged atomic.Int64 // the offset in the last REPLCONF ACK

	mu       sync.Mutex // guards the fields below
	stream   []byte
	replica  net.Conn
	settings map[string]string
	replies  map[string]string // canned replies, keyed by command and first argument
}

func startFakeRedis(t *testing.T) *fakeRedis {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	o := &fakeRedis{
		Server: redis.Server{Address: l.Addr().String(), Timeout: time.Minute}, data: startVega(t),
		settings: map[string]string{"min-replicas-to-write": "0", "min-replicas-max-lag": "10"}, replies: map[string]string{},
	}
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go o.serve(conn)
		}
	}()
	return o
}

func startVega(t *testing.T, options ...func(*vegadb.Config)) *vegaNode {
	small := func(c *vegadb.Config) { c.Partitions, c.InMemory = 2, true }
	return newVegaNode(t, vegadbtest.Start(t, append(options, small)...).Addr())
}

// write executes commands and sends them to the replica.
func (o *fakeRedis) write(lines ...string) { o.writeAs(lines, lines...) }

// writeAs executes one list of commands and sends a different list to the replica.
func (o *fakeRedis) writeAs(executed []string, logged ...string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, line := range executed {
		_, err := o.data.conn.Do(strings.Fields(line)...)
		o.data.must(err)
	}
	o.stream = append(o.stream, encode(logged)...)
	if o.replica != nil {
		_, _ = io.WriteString(o.replica, encode(logged)) // a disconnected replica catches up later
	}
}

func (o *fakeRedis) setReply(command, reply string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.replies[command] = reply
}

func (o *fakeRedis) setting(name string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.settings[name]
}

func (o *fakeRedis) serve(conn net.Conn) {
	defer conn.Close()
	data, err := (&redis.Server{Address: o.data.address, Timeout: time.Minute}).Dial(o.data.Context())
	if err != nil {
		return
	}
	defer data.Close()
	var queued [][]string // non-nil inside a transaction
	for in := resp.NewReplyReader(conn); ; {
		request, err := in.ReadValue()
		if err != nil {
			return
		}
		var args []string
		for _, arg := range request.Elements {
			args = append(args, string(arg.Bulk))
		}
		o.mu.Lock()
		reply := "+OK\r\n"
		switch {
		case args[0] == "MULTI":
			queued = [][]string{}
		case args[0] == "EXEC":
			var replies []string
			for _, args := range queued {
				replies = append(replies, o.execute(data, args))
			}
			reply = resptest.Array(replies...)
			queued = nil
		case queued != nil:
			queued = append(queued, args)
		case args[0] == "PSYNC" && o.replies["PSYNC"] != "":
			reply = o.replies["PSYNC"]
		case args[0] == "PSYNC":
			reply = o.sync(args)
			o.replica = conn
		default:
			reply = o.execute(data, args)
		}
		_, _ = io.WriteString(conn, reply) // on error, the next read fails too
		o.mu.Unlock()
	}
}

// sync returns the reply to PSYNC. The fake's replication ID is "history". A replica that presents
// this ID continues from its offset, and any other receives a full RDB file. The caller must hold
// o.mu.
func (o *fakeRedis) sync(args []string) string {
	if next, _ := strconv.Atoi(args[2]); args[1] == "history" {
		// PSYNC offsets start at 1.
		return "+CONTINUE\r\n" + string(o.stream[next-1:])
	}
	var file bytes.Buffer
	w, _ := loader.NewWriter(&file, loader.RDB)
	for e := range loader.Entries(o.data.Context(), o.data.db, client.WithAllDatabases()) {
		_ = w.Write(&loader.Record{Key: []byte(e.Key), Value: e.Value, Typed: e.Typed,
			ExpireAt: max(e.ExpiresAt.UnixMilli(), 0)})
	}
	_ = w.Flush() // the replica will detect any error
	return fmt.Sprintf("+FULLRESYNC history %d\r\n$%d\r\n%s", len(o.stream), file.Len(), &file)
}

// execute returns the reply to a command. It prefers a canned reply, simulates the replication and
// configuration commands, and forwards everything else to data. The caller must hold o.mu.
func (o *fakeRedis) execute(data *redis.Conn, args []string) string {
	command := strings.Join(args[:min(2, len(args))], " ")
	if reply := cmp.Or(o.replies[strings.Join(args, " ")], o.replies[command]); reply != "" {
		return reply
	}
	switch command {
	case "COMMAND INFO":
		return "*1\r\n*0\r\n" // no command is renamed
	case "REPLCONF ACK":
		offset, _ := strconv.ParseInt(args[2], 10, 64)
		o.acknowledged.Store(offset)
		return ""
	case "REPLCONF capa", "CLIENT PAUSE", "CLIENT UNPAUSE":
		return "+OK\r\n"
	case "INFO replication":
		return resptest.Bulk(fmt.Sprintf("role:master\r\nmaster_replid:history\r\nmaster_repl_offset:%d\r\n",
			len(o.stream)))
	case "CONFIG GET":
		return "*2\r\n" + resptest.Bulk(args[2]) + resptest.Bulk(o.settings[args[2]])
	case "CONFIG SET":
		o.settings[args[2]] = args[3]
		return "+OK\r\n"
	}
	v, err := data.Do(args...)
	if err != nil {
		return "-" + err.Error() + "\r\n"
	}
	return encodeReply(&v)
}

func encodeReply(v *resp.Value) string {
	switch {
	case v.Null:
		return "$-1\r\n"
	case v.Kind == ':':
		return fmt.Sprintf(":%d\r\n", v.N)
	case v.Kind != '*':
		return resptest.Bulk(string(v.Bulk))
	}
	var elements []string
	for i := range v.Elements {
		elements = append(elements, encodeReply(&v.Elements[i]))
	}
	return resptest.Array(elements...)
}

// A migrationTest is a VegaDB node that follows a source server.
type migrationTest struct {
	*vegaNode
	source redis.Server
	stop   func()
}

func startMigration(t *testing.T, source redis.Server, options ...func(*vegadb.Config)) *migrationTest {
	m := &migrationTest{vegaNode: startVega(t, options...), source: source}
	m.follow()
	return m
}

func (m *migrationTest) target() redis.Server {
	return redis.Server{Address: m.address, Timeout: time.Minute}
}

func (m *migrationTest) shards() []follow.Shard {
	shards, err := follow.Shards(m.Context(), m.source)
	m.must(err)
	return shards
}

// follow starts a Migration and waits until its initial copy is complete.
func (m *migrationTest) follow() {
	ctx, cancel := context.WithCancel(m.Context())
	migration := follow.Migration{Options: follow.Options{
		Source: m.source, Target: m.target(), Client: m.db, Logf: m.Logf,
		Load: loader.LoadOptions{Store: loader.StoreIn(m.db, false)},
	}}
	var wg sync.WaitGroup
	shards := m.shards()
	wg.Go(func() {
		if err := migration.Run(ctx, shards); err != nil && ctx.Err() == nil {
			m.Errorf("Migration.Run failed: %v", err)
		}
	})
	m.stop = func() {
		cancel()
		wg.Wait()
	}
	m.Cleanup(m.stop)
	// Check the phase first, because the state key below may be left over from an earlier
	// Migration.
	m.await(func() bool {
		all := migration.Followers()
		return len(all) > 0 && all[0].Status().Phase == follow.Following
	})
	for _, shard := range shards {
		m.await(func() bool {
			_, err := m.db.Get(ctx, follow.StateKey(&shard.Server))
			return !errors.Is(err, client.ErrNotFound)
		})
	}
}

func (m *migrationTest) await(condition func() bool) {
	m.Helper()
	suite.Eventually(m, "the condition is met", condition)
}

func (m *migrationTest) switchOver(force bool) (follow.Switched, error) {
	return follow.Switch(m.Context(), m.shards(), m.target(), follow.SwitchOptions{Pause: time.Minute, Force: force})
}

// expectMissing checks that the switchover fails with ErrMissing and reports one missing item for
// each text.
func (m *migrationTest) expectMissing(texts ...string) {
	m.Helper()
	r, err := m.switchOver(false)
	if !errors.Is(err, follow.ErrMissing) || len(r.Missing) != len(texts) {
		m.Fatalf("Switch reported %q as missing, %v; want ErrMissing with one item per expected text", r.Missing, err)
	}
	for _, text := range texts {
		if !strings.Contains(fmt.Sprint(r.Missing), text) {
			m.Errorf("want %s among the missing items %q", text, r.Missing)
		}
	}
}

// expectEqual performs the switchover and then checks that all keys match on both servers.
func (m *migrationTest) expectEqual() {
	m.Helper()
	if r, err := m.switchOver(false); err != nil {
		m.Fatalf("the switch failed with %v; missing: %q", err, r.Missing)
	}
	r, err := follow.Compare(m.Context(), m.shards(), m.target(), 0, func(int64) {})
	if err != nil || len(r.Differences) > 0 || r.Keys == 0 {
		m.Errorf("Compare = %+v, %v; want some keys and no differences", r, err)
	}
}

// A vegaNode is a VegaDB node with a native client and a RESP connection.
type vegaNode struct {
	*testing.T
	address string
	db      *client.Client
	conn    *redis.Conn
}

func newVegaNode(t *testing.T, address string) *vegaNode {
	r := &vegaNode{T: t, address: address}
	var err error
	r.db, err = client.Open(t.Context(), client.Options{Addresses: []string{address}})
	r.must(err)
	t.Cleanup(func() { r.db.Close() })
	r.conn, err = (&redis.Server{Address: address}).Dial(t.Context())
	r.must(err)
	return r
}

func (r *vegaNode) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// expect runs commands and checks their replies. Its arguments alternate between a command and the
// expected reply.
func (r *vegaNode) expect(pairs ...string) {
	r.Helper()
	for pair := range slices.Chunk(pairs, 2) {
		if got, err := r.conn.Do(strings.Fields(pair[0])...); err != nil || got.Describe() != pair[1] {
			r.Fatalf("%s = %s, %v; want %s", pair[0], got.Describe(), err, pair[1])
		}
	}
}

// encode returns commands in the encoding of the replication stream. Within an argument, · becomes
// two spaces and ¶ becomes two newlines.
func encode(lines []string) string {
	var b strings.Builder
	for _, line := range lines {
		words := strings.Fields(line)
		for i, word := range words {
			words[i] = strings.NewReplacer("·", "  ", "¶", "\n\n").Replace(word)
		}
		b.WriteString(resptest.Command(words))
	}
	return b.String()
}
