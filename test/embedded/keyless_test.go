//go:build integration || long

package embedded

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/nodeclient"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that a script that declares no keys runs exactly once in a cluster, even if the
// client retries it. A retry is recognized by its session and sequence number, but only in the
// partition where the first attempt ran. For such a script, that partition is not known until the
// script accesses its first key.
//
// For example, EVAL "return redis.call('INCR', ARGV[1])" 0 k runs in the partition of k. A retry
// must end up in that partition too, and must receive the stored reply instead of incrementing k
// again. The flag wire.CommandRetry marks a request as a possible retry.
//
// bubble.Test runs a test on a simulated clock and network. bubble.Step runs a named step within
// it. A router is a separate server that stores no data and forwards requests to the nodes.

// retrier sends commands without declared keys, using sequence numbers chosen by the test. Reusing
// a sequence number imitates a client that retries after losing a reply.
type retrier struct {
	t       *testing.T
	db      *client.Client
	session wire.SessionID
	flags   uint8 // the request's OpFlags
}

func newRetrier(t *testing.T, addr string) *retrier {
	db := inprocess.Open(t, client.Options{Addresses: []string{addr}, Timeout: time.Minute})
	r := &retrier{t: t, db: db}
	// A session ID starts with its creation time. The end of the address makes it unique.
	binary.BigEndian.PutUint64(r.session[:], uint64(time.Now().UnixMilli()))
	copy(r.session[8:], addr[len(addr)-8:])
	return r
}

// send returns the RESP reply, or the status name if the request is rejected.
func (r *retrier) send(sequence int, args ...string) string {
	// The 2 is the RESP version of the reply.
	body := wire.BeginCommand(nil, 2)
	for _, arg := range args {
		body = wire.AppendSized(body, []byte(arg))
	}
	wire.FinishCommand(body, 0, len(args))
	req := wire.Request{Op: wire.OpCommand, OpFlags: r.flags, Flags: wire.FlagSession, Body: body}
	req.Session = r.session
	req.Sequence = uint64(sequence)
	var reply wire.Response
	if err := nodeclient.Of(r.db).Forward(r.t.Context(), nodeclient.AnyPartition, &req, &reply); err != nil {
		return err.Error()
	}
	if reply.Status != wire.OK {
		return reply.Status.String()
	}
	return strings.TrimSpace(string(reply.Body))
}

// keylessIncrements returns requests that increment keys with the given prefix without declaring
// them. In VEGA EXEC, which is a transaction, "0 4" means no watched keys, followed by a command of
// four words.
func keylessIncrements(prefix string) (requests [][]string) {
	const incr = "return redis.call('INCR', ARGV[1])"
	const random = "return redis.call('INCR', ARGV[1] .. math.random(1e9))"
	for i := range 6 {
		key := fmt.Sprint(prefix, i)
		requests = append(requests,
			[]string{"EVAL", incr, "0", key + "eval"},
			[]string{"EVAL", random, "0", key + "random"},
			[]string{"VEGA", "EXEC", "0", "4", "EVAL", random, "0", key + "exec"})
	}
	return requests
}

func TestEval_WithoutDeclaredKeysTakesEffectOnceInACluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 6 })
		first := cluster.Nodes()[0]
		plain := openRedis(t, &redis.Options{Addr: first.Addr(), MaxRetries: -1, ReadTimeout: time.Minute})
		ports := map[string]*retrier{"node": newRetrier(t, first.Addr()), "router": newRetrier(t, inprocess.StartRouter(t, cluster.Addrs()).Addr())}

		bubble.Step(t, "EVALSHA at a client port finds its key", func(t *testing.T) {
			sha := plain.ScriptLoad(t.Context(), "return redis.call('EXISTS', ARGV[1])").Val()
			for key := range 12 {
				if n, err := plain.EvalSha(t.Context(), sha, nil, key).Int(); n != 0 || err != nil {
					t.Errorf("EVALSHA for key %d = %d, %v; want 0", key, n, err)
				}
			}
		})
		bubble.Step(t, "a script's error is not treated as a redirect", func(t *testing.T) {
			const script = "redis.call('INCR', 'own') return redis.error_reply('MOVED 1 nowhere:1')"
			err := plain.Eval(t.Context(), script, nil).Err()
			runs := plain.GetDel(t.Context(), "own").Val()
			if fmt.Sprint(err) != "MOVED 1 nowhere:1" || runs != "1" {
				t.Errorf("EVAL returned %v after %q runs, want the script's MOVED error after one run", err, runs)
			}
		})
		bubble.Step(t, "a script without keys publishes once", func(t *testing.T) {
			news := plain.Subscribe(t.Context(), "news")
			defer news.Close()
			if _, err := news.Receive(t.Context()); err != nil {
				t.Fatal(err)
			}
			const publish = "return redis.call('PUBLISH', 'news', ARGV[1])"
			ports["node"].send(1000, "EVAL", publish, "0", "first")
			ports["node"].send(1000, "EVAL", publish, "0", "first")
			ports["node"].send(1001, "EVAL", publish, "0", "second")
			for _, want := range []string{"first", "second"} {
				if m, err := news.ReceiveMessage(t.Context()); err != nil || m.Payload != want {
					t.Fatalf("ReceiveMessage = %v, %v; want %s", m, err, want)
				}
			}
		})
		bubble.Step(t, "a retry gets the first reply", func(t *testing.T) {
			// Every request increments its own key, so each reply must be 1. A second execution
			// would return 2 or create an extra key.
			sendAll := func(when string) {
				keys := 0
				for port, r := range ports {
					for i, args := range keylessIncrements(port) {
						if got := r.send(1+i, args...); strings.TrimPrefix(got, "*1\r\n") != ":1" {
							t.Errorf("%s, %s port: %q returned %q, want 1", when, port, args, got)
						}
						keys++
					}
				}
				if n, err := plain.DBSize(t.Context()).Result(); n != int64(keys) {
					t.Errorf("%s: DBSIZE = %d, want %d (error: %v)", when, n, keys, err)
				}
			}
			sendAll("first attempt")
			for _, r := range ports {
				r.flags = wire.CommandRetry
			}
			if err := cluster.Stop(t.Context(), 2); err != nil {
				t.Fatal(err)
			}
			sendAll("after a node has stopped")
		})
	})
}

// Each attempt of these scripts accesses a different first key, and may therefore run in a
// different partition.
func TestEval_IsNotExecutedAgainIfItsFirstKeyVaries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 6 })
		plain := openRedis(t, &redis.Options{Addr: cluster.Nodes()[0].Addr(), ReadTimeout: time.Minute})
		r := newRetrier(t, inprocess.StartRouter(t, cluster.Addrs()).Addr())
		sequence := 0
		send := func(flags uint8, script string) string {
			r.flags = flags
			return r.send(sequence, "EVAL", script, "0", fmt.Sprint(sequence))
		}
		for _, varying := range []string{"redis.call('TIME')[2]", "os.clock()"} {
			script := "return redis.call('INCR', " + varying + " .. ':' .. ARGV[1])"
			sequence++
			if got := send(0, script); got != ":1" {
				t.Fatalf("the script whose key depends on %s returned %q, want 1", varying, got)
			}
			for range 8 {
				if got := send(wire.CommandRetry, script); got != ":1" && !strings.Contains(got, "earlier attempt") {
					t.Errorf("retry of the script that uses %s = %q, want 1 or an error about an earlier attempt",
						varying, got)
				}
			}
		}
		// Reading the time after accessing the first key is harmless. This retry must therefore be
		// executed, because its first attempt never arrived.
		sequence++
		if got := send(wire.CommandRetry, "redis.call('GET', 'k') redis.call('TIME') return redis.call('INCR', 'k')"); got != ":1" {
			t.Errorf("retry of a script that calls TIME after its first key = %q, want 1", got)
		}
		if n, err := plain.DBSize(t.Context()).Result(); n != int64(sequence) {
			t.Errorf("%d scripts wrote %d keys (error: %v), want one key each", sequence, n, err)
		}
	})
}
