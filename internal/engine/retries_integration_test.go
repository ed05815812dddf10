//go:build integration || long

package engine_test

import (
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file continues retries_test.go with tests that are too slow to run by default.

// This test checks that a retry with the same idempotency key returns the original reply and does
// not execute the write again. The steps share one cluster, but each uses its own client sessions.
func TestSessions_ExecuteRetriedWritesOnceInARealCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := harness.Cluster(t, harness.Options{
			Policy:   wal.EverySec,
			Settings: func(c *config.Server) { c.MaxValueBytes = 1 << 20 },
		}, nil)[0]
		plain := s.Connect()
		key, _ := ledKey(t, s)
		sessions := byte(0)
		connect := func() *nativeClient {
			plain.Want(resptest.AnyInt, "DEL", key)
			c := newNativeClient(s)
			sessions++
			// The first 8 bytes of the ID hold the creation time. Changing the next byte makes the
			// ID unique.
			c.session[8] = sessions
			return c
		}
		const pop = "return redis.call('LPOP', KEYS[1])"
		pops := map[string][]string{
			"command": {"LPOP", key, "1"},
			"script":  {"EVAL", pop, "1", key},
			"script that stores the element": {"EVAL",
				"local j = redis.call('LPOP', KEYS[1]) redis.call('SET', '{'..KEYS[1]..'}', j) return j", "1", key},
			// VEGA EXEC takes the number of watched keys, each key with its version ("*" matches
			// any), and then each command preceded by its word count.
			"transaction": {"VEGA", "EXEC", "1", key, "*", "2", "LPOP", key, "2", "LLEN", key},
			"writes":      {"VEGA", "EXEC", "1", key, "*", "2", "LPOP", key, "2", "PERSIST", key},
		}
		for name, request := range pops {
			bubble.Step(t, "a large reply is stored or the write is rejected: "+name, func(t *testing.T) {
				c := connect()
				// Pop large elements without acknowledging the replies, until there is no space
				// left to store another reply and the write is rejected with BUSY.
				element := strings.Repeat("j", 900<<10)
				for sequence := uint64(1); ; sequence++ {
					plain.Want(resptest.AnyInt, "RPUSH", key, element)
					first := c.do(sequence, request...)
					if strings.HasPrefix(first, "BUSY") && sequence > 1 {
						break
					}
					if retry := c.do(sequence, request...); !strings.Contains(first, element) || retry != first ||
						sequence > 30 {
						t.Fatalf("write %d returned %.80q and its retry %.80q, want the same element "+
							"twice, and BUSY by write 30", sequence, first, retry)
					}
				}
				if n := plain.Int("LLEN", key); n != 1 {
					t.Errorf("after the rejected pop, the queue has %d elements, want 1", n)
				}
				// A small reply can still be stored. The sequence number 40 is higher than any used
				// above.
				plain.Want(2, "LPUSH", key, "small")
				if got := c.do(40, request...); !strings.Contains(got, "small") {
					t.Errorf("popping a small element returned %.80q, want the element", got)
				}
				// Acknowledging the replies frees their space, so the large element can now be
				// popped.
				c.acknowledged = 40
				if got := c.do(41, request...); !strings.Contains(got, element) {
					t.Errorf("after earlier replies were acknowledged, the pop returned %.80q, want "+
						"the large element", got)
				}
				c.acknowledged = 41
				c.do(42, "DEL", key)
			})
		}

		bubble.Step(t, "writes with an oversized combined reply are not executed", func(t *testing.T) {
			c := connect()
			request := []string{"VEGA", "EXEC", "1", key, "*"}
			for range 7 {
				plain.Want(resptest.AnyInt, "RPUSH", key, strings.Repeat("j", 900<<10))
				request = append(request, "2", "LPOP", key)
			}
			got := c.do(1, request...)
			left := plain.Int("LLEN", key)
			if !strings.HasPrefix(got, "-EXECABORT") || left != 7 {
				t.Errorf("the transaction returned %.80q and left %d elements, want EXECABORT and 7", got, left)
			}
		})

		// Each of the following requests fails because its function or script is not loaded. Even
		// after repair has loaded it, a retry must return the original error.
		const set = "return redis.call('SET', KEYS[1], 1)"
		load := func(name string) func() {
			return func() { plain.Want(name, "FUNCTION LOAD", library(name, name, set)) }
		}
		for name, c := range map[string]struct {
			request []string
			repair  func()
		}{
			"FCALL":          {[]string{"FCALL", "a", "1", key}, load("a")},
			"FCALL in MULTI": {[]string{"VEGA", "EXEC", "1", key, "*", "4", "FCALL", "b", "1", key}, load("b")},
			"VEGA COMMIT":    {[]string{"VEGA", "COMMIT", "1", key, "*", "4", "FCALL", "c", "1", key}, load("c")},
			"EVALSHA": {
				[]string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(set))), "1", key},
				func() { plain.Want(resptest.Any, "SCRIPT LOAD", set) },
			},
		} {
			bubble.Step(t, "a retry does not write after an error: "+name, func(t *testing.T) {
				client := connect()
				first := client.do(1, c.request...)
				c.repair()
				late := client.do(1, c.request...)
				if late != first || plain.Int("EXISTS", key) != 0 {
					t.Errorf("the first attempt returned %q and the retry %q, want the same "+
						"error and no write", first, late)
				}
				if got := client.do(2, c.request...); !strings.Contains(got, "+OK") {
					t.Errorf("a new request returned %q, want OK", got)
				}
			})
		}

		bubble.Step(t, "the reply indicates whether an error was stored", func(t *testing.T) {
			c := connect()
			for i, step := range []struct {
				request []string
				stored  bool
			}{
				{[]string{"FCALL", "none", "1", key}, true},
				{[]string{"LSET", key, "0", "x"}, true},
				{[]string{"FCALL", "none", "0"}, false},
				{[]string{"FUNCTION", "DELETE", "none"}, false},
			} {
				got := c.do(uint64(i+1), step.request...)
				// On an error reply, ReplyRetryAfter means that the reply was not stored for
				// retries.
				if stored := c.flags&wire.ReplyRetryAfter == 0; got[0] != '-' || stored != step.stored {
					t.Errorf("%q returned %q with stored = %v, want an error with stored = %v",
						step.request, got, stored, step.stored)
				}
			}
		})
	})
}

// ledKey returns a key in a partition that s leads, along with the number of that partition.
func ledKey(t *testing.T, s *harness.Harness) (key string, partition int) {
	for i := range 1000 {
		key = fmt.Sprint("k", i)
		if p := s.Engine.Partition([]byte(key)); s.Node.PartitionSet().Reader.Leads(p) {
			return key, p.Number
		}
	}
	t.Fatal("the node does not lead any partition")
	return "", 0
}

// nativeClient sends native requests within one client session. Reusing a sequence number makes a
// request a retry.
type nativeClient struct {
	conn         *harness.Conn
	session      [16]byte
	acknowledged uint64
	flags        wire.ReplyFlags // flags of the last reply
}

func newNativeClient(h *harness.Harness) *nativeClient {
	c := &nativeClient{conn: h.ConnectNative()}
	binary.BigEndian.PutUint64(c.session[:], uint64(h.Server.NowMs()))
	return c
}

// do sends a command with the given sequence number and returns the RESP reply. If the status is
// not OK, it returns the status followed by the error message.
func (c *nativeClient) do(sequence uint64, args ...string) string {
	// The request has no command flags, and asks for a RESP2 reply.
	req := harness.Command(0, 2, args...)

	req.Flags = wire.FlagSession
	req.Sequence = sequence
	req.Session = c.session
	req.Acknowledged = c.acknowledged
	r := c.conn.RoundTrip(req)
	c.flags = r.Flags
	if r.Status != wire.OK {
		return r.Status.String() + ": " + string(r.Body)
	}
	return string(r.Body)
}
