//go:build integration || long

package server

import (
	"crypto/sha1"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// TestSessions_ExecuteRepeatedWritesOnceInARealCluster has the tests that need a real cluster. They share one, each with sessions of its own.
func TestSessions_ExecuteRepeatedWritesOnceInARealCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		s := realCluster(t, wal.EverySec, func(c *config.Server) { c.MaxValueBytes = 1 << 20 })[0]
		plain := redis.NewClient(&redis.Options{Dialer: bubble.Dialer(t), Addr: s.Addr().String()})
		defer plain.Close()
		key, _ := ledKey(t, s)
		sessions := byte(0)
		connect := func(t *testing.T) *nativeClient {
			if err := plain.Del(t.Context(), key).Err(); err != nil {
				t.Fatal(err)
			}
			c := newNativeClient(t, s)
			sessions++
			c.session[8] = sessions
			return c
		}
		const pop = "return redis.call('LPOP', KEYS[1])"
		pops := map[string][]string{
			"command":                    {"LPOP", key, "1"},
			"script":                     {"EVAL", pop, "1", key},
			"script that writes the job": {"EVAL", "local j = redis.call('LPOP', KEYS[1]) redis.call('SET', '{'..KEYS[1]..'}', j) return j", "1", key},
			"transaction":                {"VEGA", "EXEC", "1", key, "*", "2", "LPOP", key, "2", "LLEN", key},
			"writes":                     {"VEGA", "EXEC", "1", key, "*", "2", "LPOP", key, "2", "PERSIST", key},
		}
		for name, request := range pops {
			bubble.Step(t, "a large reply is stored, or nothing is executed: "+name, func(t *testing.T) {
				c := connect(t)
				job := strings.Repeat("j", 900<<10)
				for sequence := uint64(1); ; sequence++ {
					plain.RPush(t.Context(), key, job)
					first := c.do(sequence, request...)
					if strings.HasPrefix(first, "BUSY") && sequence > 1 {
						break
					}
					if again := c.do(sequence, request...); !strings.Contains(first, job) || again != first || sequence > 30 {
						t.Fatalf("write %d: %.80q, and then %.80q", sequence, first, again)
					}
				}
				if n := plain.LLen(t.Context(), key).Val(); n != 1 {
					t.Errorf("the queue has %d jobs after a refusal", n)
				}
				plain.LPush(t.Context(), key, "small")
				if got := c.do(40, request...); !strings.Contains(got, "small") {
					t.Errorf("a small job: %.80q", got)
				}
				c.acknowledged = 40
				if got := c.do(41, request...); !strings.Contains(got, job) {
					t.Errorf("after the acknowledgement: %.80q", got)
				}
				c.acknowledged = 41
				c.do(42, "DEL", key)
			})
		}

		bubble.Step(t, "writes whose replies are too large together are not executed", func(t *testing.T) {
			c := connect(t)
			request := []string{"VEGA", "EXEC", "1", key, "*"}
			for range 7 {
				plain.RPush(t.Context(), key, strings.Repeat("j", 900<<10))
				request = append(request, "2", "LPOP", key)
			}
			got := c.do(1, request...)
			left := plain.LLen(t.Context(), key).Val()
			if !strings.HasPrefix(got, "-ERR the replies") || left != 7 {
				t.Errorf("%.80q, and %d jobs are left", got, left)
			}
		})

		const set = "return redis.call('SET', KEYS[1], 1)"
		library := func(name string) func() error {
			code := fmt.Sprintf("#!lua name=%s\nredis.register_function('%[1]s', function(KEYS) %s end)", name, set)
			return func() error { return s.loadLibrary(t, code) }
		}
		for name, c := range map[string]struct {
			request []string
			repair  func() error
		}{
			"FCALL":          {[]string{"FCALL", "a", "1", key}, library("a")},
			"FCALL in MULTI": {[]string{"VEGA", "EXEC", "1", key, "*", "4", "FCALL", "b", "1", key}, library("b")},
			"VEGA COMMIT":    {[]string{"VEGA", "COMMIT", "1", key, "*", "4", "FCALL", "c", "1", key}, library("c")},
			"EVALSHA": {
				[]string{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(set))), "1", key},
				func() error { _, err := s.Shared.Scripts.Load(set); return err },
			},
		} {
			bubble.Step(t, "no attempt writes after an error: "+name, func(t *testing.T) {
				client := connect(t)
				first := client.do(1, c.request...)
				if err := c.repair(); err != nil {
					t.Fatal(err)
				}
				late := client.do(1, c.request...)
				if late != first || plain.Exists(t.Context(), key).Val() != 0 {
					t.Errorf("%q, and then %q", first, late)
				}
				if got := client.do(2, c.request...); !strings.Contains(got, "+OK") {
					t.Errorf("a new request: %q", got)
				}
			})
		}

		bubble.Step(t, "an error that is not stored says so", func(t *testing.T) {
			c := connect(t)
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
				if stored := c.flags&wire.ReplyRetryAfter == 0; got[0] != '-' || stored != step.stored {
					t.Errorf("%q: %q, stored %v", step.request, got, stored)
				}
			}
		})
	})
}

func (s *Server) loadLibrary(t *testing.T, code string) error {
	c := redis.NewClient(&redis.Options{Dialer: bubble.Dialer(t), Addr: s.Addr().String()})
	defer c.Close()
	return c.FunctionLoad(t.Context(), code).Err()
}
