//go:build integration || long

package server

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// ledKey returns a key whose partition this server leads, and the partition's number.
func ledKey(t *testing.T, s *Server) (key string, partition int) {
	for i := range 1000 {
		key = fmt.Sprint("k", i)
		if p := engineOf(s).partition([]byte(key)); engineOf(s).node.PartitionSet().Reader.Leads(p) {
			return key, p.Number
		}
	}
	t.Fatal("the node leads nothing")
	return "", 0
}

func TestEval_ScriptsThatOnlyReadAddNothingToTheLogOfACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := realCluster(t, wal.EverySec)
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		s := servers[0]
		key, partition := ledKey(t, s)
		c := redis.NewClient(&redis.Options{Dialer: bubble.Dialer(t), Addr: s.Addr().String()})
		defer c.Close()
		if err := c.Set(ctx, key, 0, 0).Err(); err != nil {
			t.Fatal(err)
		}
		p := engineOf(s).present()[partition]
		before := p.State().Index
		var wg sync.WaitGroup
		for range 4 {
			wg.Go(func() {
				for range 25 {
					if n, err := c.Eval(ctx, "if redis.call('GET', KEYS[1]) == 'x' then redis.call('DEL', KEYS[1]) end return redis.call('STRLEN', KEYS[1])", []string{key}).Int(); n != 1 || err != nil {
						t.Errorf("EVAL = %d, %v, want 1", n, err)
					}
				}
			})
		}
		wg.Wait()
		if added := p.State().Index - before; added > 5 { // entries of Raft itself
			t.Errorf("100 scripts that only read have added %d entries", added)
		}
	})
}

// nativeClient sends requests of one session to a node.
type nativeClient struct {
	t       *testing.T
	conn    net.Conn
	in      *bufio.Reader
	session [16]byte

	acknowledged uint64
	flags        wire.ReplyFlags // of the last reply
}

func newNativeClient(t *testing.T, s *Server) *nativeClient {
	conn := (&harness{t: t, srv: s}).open()
	c := &nativeClient{t: t, conn: conn, in: bufio.NewReader(conn)}
	hello := wire.ClientHello{MinVersion: 1, MaxVersion: 1}
	write(t, conn, string(hello.Append(nil)))
	readServerHello(t, c.in)
	binary.BigEndian.PutUint64(c.session[:], uint64(s.Shared.NowMs()))
	return c
}

func (c *nativeClient) do(sequence uint64, args ...string) string {
	req := commandOf(0, 2, args...)
	req.ID = 1
	req.Flags = wire.FlagSession
	req.Sequence = sequence
	req.Session = c.session
	req.Acknowledged = c.acknowledged
	write(c.t, c.conn, string(req.Append(nil)))
	r := readReply(c.t, c.in)
	c.flags = r.Flags
	if r.Status != wire.OK {
		return r.Status.String() + ": " + string(r.Body)
	}
	return string(r.Body)
}

// The first attempt of an EVALSHA was executed in a partition that only the script has known. The next leader does not know the script.
func TestEval_RepeatedScriptWithoutKeysIsNotExecutedAgain(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := realCluster(t, wal.EverySec)
		s := servers[0]
		key, _ := ledKey(t, s)
		scripts := redis.NewClient(&redis.Options{Dialer: bubble.Dialer(t), Addr: s.Addr().String()})
		defer scripts.Close()
		sha, err := scripts.ScriptLoad(t.Context(), "return redis.call('INCR', '"+key+"')").Result()
		if err != nil {
			t.Fatal(err)
		}
		c := newNativeClient(t, s)
		if got := c.do(1, "EVALSHA", sha, "0"); got != ":1\r\n" {
			t.Fatalf("first: %q", got)
		}
		scripts.ScriptFlush(t.Context())
		if got := c.do(1, "EVALSHA", sha, "0"); got != ":1\r\n" {
			t.Errorf("repeated: %q", got)
		}
		if got := c.do(2, "EVALSHA", sha, "0"); !strings.HasPrefix(got, "-NOSCRIPT ") {
			t.Errorf("another: %q", got)
		}
	})
}

// A script decides by what it finds. Its second attempt finds what the first one has written, and must give the reply of the first.
func TestEval_RepeatedScriptThatNowOnlyReadsGetsTheFirstReply(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := realCluster(t, wal.EverySec)
		key, _ := ledKey(t, servers[0])
		c := newNativeClient(t, servers[0])
		for _, try := range []string{"first", "repeated"} {
			if got := c.do(1, "EVAL", "if redis.call('EXISTS', KEYS[1]) == 1 then return 'taken' end redis.call('SET', KEYS[1], 1) return 'mine'", "1", key); got != bulk("mine") {
				t.Errorf("%s: EVAL returned %q, want mine", try, got)
			}
		}
	})
}

// A client gives up an attempt and sends the script again, on another connection. The first attempt arrives later, when it would find something else.
func TestEval_LateFirstAttemptOfAScriptWritesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := realCluster(t, wal.EverySec)
		key, _ := ledKey(t, servers[0])
		c := newNativeClient(t, servers[0])
		c.do(1, "SET", key, "other")
		lock := []string{"EVAL", "if redis.call('EXISTS', KEYS[1]) == 1 then return 'taken' end redis.call('SET', KEYS[1], 'mine') return 'mine'", "1", key}
		if got := c.do(2, lock...); got != bulk("taken") {
			t.Fatalf("repeated: %q", got)
		}
		c.do(3, "DEL", key)
		if got := c.do(2, lock...); got != bulk("taken") {
			t.Errorf("first: %q", got)
		}
		if got := c.do(4, "EXISTS", key); got != ":0\r\n" {
			t.Errorf("the late attempt has written: %q", got)
		}
	})
}

func TestExec_LateFirstAttemptOfARolledBackTransactionWritesNothing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		servers := realCluster(t, wal.EverySec)
		key, _ := ledKey(t, servers[0])
		c := newNativeClient(t, servers[0])
		c.do(1, "SET", key, "no number")
		commit := []string{"VEGA", "COMMIT", "1", key, "*", "3", "APPEND", key, "1", "2", "INCR", key}
		repeated := c.do(2, commit...)
		if got := c.do(3, "GETDEL", key); got != bulk("no number") || repeated[0] != '-' {
			t.Fatalf("the reply is %q, and the value %q", repeated, got)
		}
		if got := c.do(2, commit...); got != repeated {
			t.Errorf("first: %q", got)
		}
		if got := c.do(4, "EXISTS", key); got != ":0\r\n" {
			t.Errorf("the late attempt has written: %q", got)
		}
	})
}

func TestEval_ScriptThatIsTooLargeFailsAlone(t *testing.T) {
	h, c := scriptClient(t, harnessOptions{dir: t.TempDir()})
	ctx := t.Context()
	first := c.Conn()
	defer first.Close()
	var wg sync.WaitGroup
	wg.Go(func() { // the others declare its key, so they collect meanwhile
		first.Eval(ctx, "for i = 1, 3000000 do end return redis.call('SET', KEYS[1], 1)", []string{"{a}0"})
	})
	h.await("a running script", func() bool { return h.runningScripts() > 0 })
	for i := range 20 {
		wg.Go(func() {
			size := 10
			if i%7 == 3 {
				size = 400 << 10 // three of them exceed the largest record
			}
			err := c.Eval(ctx, "for i = 1, 3 do redis.call('SET', KEYS[1] .. i, string.rep('x', ARGV[1])) end", []string{fmt.Sprint("{a}", i+1), "{a}0"}, size).Err()
			if large := size > 10; err == nil || (err != redis.Nil) != large {
				t.Errorf("script %d with values of %d bytes: %v", i, size, err)
			}
		})
	}
	wg.Wait()
}

// The reply to a change of the libraries is lost, and the client sends it again to another node.
func TestFunction_RepeatedChangeOfFunctionsTakesEffectOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := realCluster(t, wal.EverySec)
		single, _ := scriptClient(t, harnessOptions{})
		for _, pair := range [][2]*Server{{cluster[0], cluster[1]}, {single.srv, single.srv}} {
			first := newNativeClient(t, pair[0])
			second := newNativeClient(t, pair[1])
			second.session = first.session
			load := []string{"FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() end)"}
			remove := []string{"FUNCTION", "DELETE", "lib"}
			got := first.do(1, load...) + second.do(1, load...) + first.do(2, load...) + first.do(3, remove...) + second.do(3, remove...) +
				first.do(1, load...) + first.do(4, "FUNCTION", "LIST")
			if want := bulk("lib") + bulk("lib") + "-ERR Library 'lib' already exists\r\n+OK\r\n+OK\r\n" + bulk("lib") + "*0\r\n"; got != want {
				t.Errorf("got  %q\nwant %q", got, want)
			}
		}
	})
}
