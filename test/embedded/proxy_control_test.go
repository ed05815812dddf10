//go:build integration || long

package embedded

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests that nothing in a user's data can influence how a request is forwarded.

// controlTexts returns the errors and internal commands that proxies and nodes have ever reacted to.
func controlTexts() []string {
	texts := []string{"MOVED 1 10.0.0.1:8342", "ASK 1 10.0.0.1:8342", "ERR exec", "VEGA exec 0"}
	for _, err := range []error{
		request.ErrNoScript, command.ErrReplyLimit, command.ErrWorkLimit, command.ErrBufferLimit, request.ErrOutOfMemory,
		request.ErrKeyReserved, request.ErrHandover, request.ErrPushPending, request.ErrOnePartition, request.ErrTryAgain,
		request.ErrReplyBudgetFull, request.ErrNeedsCoordinator, wire.NewError(wire.UnknownOutcome, ""),
	} {
		texts = append(texts, request.RESPError(err).Error())
	}
	return texts
}

// Each text is used as a key, as a value and as the error that a script returns. The replies and the
// number of forwarded requests must be the same as for an ordinary text, and the script must run once.
func TestForwarding_IsNotInfluencedByKeysValuesOrScriptResults(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := startThreeNodes(t, 1)
		router := inprocess.StartRouter(t, cluster.Addrs())
		const source = "redis.call('INCR', KEYS[1]) return {err = ARGV[1]}"
		digest := script.Digest(source)
		// Two of the three nodes are followers.
		for _, addr := range append(cluster.Addrs(), router.Addr()) {
			c := resptest.Dial(t, addr)
			exercise := func(text string) (forwarded uint64) {
				before := router.Facts().Forwards.Total
				value := resptest.Bulk(text)
				failure := "-" + text + "\r\n"
				var commands [][]string
				var want []string
				add := func(reply string, command ...string) {
					commands = append(commands, command)
					want = append(want, reply)
				}
				add("+OK\r\n", "MSET", text, text, "runs", "0")
				add(failure, "EVAL", source, "1", "runs", text)
				add(failure, "EVALSHA", digest, "1", "runs", text)
				add("+OK\r\n", "MULTI")
				add("+QUEUED\r\n", "EVALSHA", digest, "1", "runs", text)
				add("+QUEUED\r\n", "GET", text)
				add(resptest.Array(failure, value), "EXEC")
				add(resptest.Bulk("3"), "GET", "runs")
				got := c.Pipeline(commands)
				// Reads on their own have a reply limit, and read-only scripts share their bundle.
				commands = nil
				for range 10 {
					add(value, "GET", text)
					add(failure, "EVAL_RO", "return {err = ARGV[1]}", "1", "runs", text)
				}
				got = append(got, c.Pipeline(commands)...)
				commands = nil
				for range 10 {
					add(value, "GET", text)
				}
				if got = append(got, c.Pipeline(commands)...); !slices.Equal(got, want) {
					t.Errorf("%q at %s: got %q, want %q", text, addr, got, want)
				}
				return router.Facts().Forwards.Total - before
			}
			exercise("ERR this opens the connection's window")
			ordinary := exercise("ERR the mail server is down")
			for _, text := range controlTexts() {
				if got := exercise(text); got != ordinary {
					t.Errorf("%q at %s took %d forwarded requests, want %d", text, addr, got, ordinary)
				}
			}
		}
	})
}

// newCall returns a call that has an idempotency key.
func newCall(form forward.Form, sequence uint64, lines ...string) *forward.Call {
	c := &forward.Call{Form: form, Proto: 2}
	c.Key.Sequence = sequence
	binary.BigEndian.PutUint64(c.Key.Session[:], uint64(time.Now().UnixMilli()))
	for _, line := range lines {
		args := resp.Args(strings.Fields(line)...)
		spec, _ := types.Table().Resolve(args)
		c.Add(nil, []request.Command{{Spec: spec, Args: args}})
	}
	return c
}

// The second attempt of each call is made after the cluster version has been raised.
func TestForwarding_RetryAcrossAnUpgradeRunsOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster, upgrade := startMixedCluster(t)
		proxy := openProxyClient(t, cluster.Addrs())
		calls := []*forward.Call{
			newCall(forward.Single, 1, "INCR n"),
			newCall(forward.Single, 2, "EVAL return(redis.call('INCR',KEYS[1])) 1 n"),
			newCall(forward.Transaction, 3, "INCR n", "GET n"),
			newCall(forward.Bundle, 4, "INCR n", "INCR n"),
		}
		send := func(c *forward.Call) []byte {
			var req wire.Request
			var reply wire.Response
			c.SetHeader(&req)
			req.Body = c.Encode()
			if err := proxy.Forward(t.Context(), 0, &req, &reply); err != nil || reply.Status != wire.OK {
				t.Fatalf("call %d returned %v %q, %v", c.Key.Sequence, reply.Status, reply.Body, err)
			}
			return reply.Body
		}
		var replies [][]byte
		for _, c := range calls {
			replies = append(replies, send(c))
		}
		upgrade()
		for i, c := range calls {
			if got := send(c); !bytes.Equal(got, replies[i]) {
				t.Errorf("the retry of call %d returned %q, want %q", i+1, got, replies[i])
			}
		}
		resptest.Dial(t, cluster.Addrs()[0]).Want("5", "GET n")
	})
}

// A retry receives the stored reply. It must learn that the script was missing, but only if it was.
func TestForwarding_RetryLearnsWhetherItsScriptWasMissing(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		proxy := openProxyClient(t, vegadbtest.StartCluster(t, 3).Addrs())
		noScript := request.ErrNoScript.Error()
		imitation := fmt.Sprintf("redis.call('INCR',KEYS[1])return{err='%s'}", strings.ReplaceAll(noScript, " ", "\\32"))
		for c, want := range map[*forward.Call]wire.Reason{
			newCall(forward.Single, 1, "EVALSHA "+script.Digest("unknown")+" 1 n"): wire.MissingScript,
			newCall(forward.Single, 2, "EVAL "+imitation+" 1 n"):                   wire.NoReason,
		} {
			for attempt := range 2 {
				var req wire.Request
				var reply wire.Response
				c.SetHeader(&req)
				req.Body = c.Encode()
				err := proxy.Forward(t.Context(), 0, &req, &reply)
				if err != nil || reply.Result.Reason != want || string(reply.Body) != "-"+noScript+"\r\n" {
					t.Errorf("attempt %d of call %d returned %q for reason %d, %v; want NOSCRIPT for reason %d",
						attempt+1, c.Key.Sequence, reply.Body, reply.Result.Reason, err, want)
				}
			}
		}
	})
}
