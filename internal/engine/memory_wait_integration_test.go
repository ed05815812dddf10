//go:build integration || long

package engine_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// fillForLargeReplies stores values of every kind. Only the first element of the list is small, as is
// the field "small".
func fillForLargeReplies(c *harness.Conn) {
	large := strings.Repeat("x", 40<<10)
	c.Do("FT.CREATE", "index", "PREFIX", 1, "doc", "SCHEMA", "n", "NUMERIC")
	c.Do("RPUSH", "list", "small")
	c.Do("XGROUP", "CREATE", "stream", "group", 0, "MKSTREAM")
	for i := range 6 {
		c.Do("SET", fmt.Sprint("string", i), large)
		c.Do("SET", fmt.Sprint("key", i, large[:10<<10]), 1)
		c.Do("RPUSH", "list", large)
		c.Do("ZADD", "sorted", i, fmt.Sprint(i, large))
		c.Do("XADD", "stream", i+1, "field", large)
		c.Do("HSET", fmt.Sprint("doc", i), "n", i, "small", 1, "text", large)
	}
	c.Do("SADD", "set", large)
	c.Do("EVAL", "for i = 1, 30000 do redis.call('RPUSH', KEYS[1], i) end", 1, "long")
}

// Two servers receive the same requests, and one of them has no memory for replies when each request
// arrives. A request with a large reply must wait, any other must not, and the replies must be equal.
func TestRequests_WaitForTheMemoryOfALargeReplyAndRunOnce(t *testing.T) {
	const limit = 16 << 20
	o := harness.Options{Settings: func(c *config.Server) {
		c.MaxValueBytes = 1 << 20
		c.OutputLimit = 4 << 20
		c.BufferLimit = limit
	}}
	h := harness.New(t, o)
	conns := []*harness.Conn{harness.New(t, o).Connect(), h.Connect()}
	for _, c := range conns {
		fillForLargeReplies(c)
	}
	cursorID := regexp.MustCompile(`:(\d{6,})\r\n$`)
	cursors := []string{"", ""}
	for _, input := range []string{
		"GET string0", "MGET string0 string1", "LRANGE long 0 -1", "SORT long DESC", "SORT long BY nosort GET #",
		"KEYS key*", "MULTI;GET string0;GET string1;EXEC", "XREAD BLOCK 0 STREAMS stream 0",
		"FT.SEARCH index * SORTBY n", "FT.AGGREGATE index * LOAD 2 @n @text SORTBY 1 @n WITHCURSOR COUNT 2",
		"FT.CURSOR READ index CURSOR", "FT.CURSOR READ index CURSOR",
		"GETDEL string0", "GETSET string1 x", "SET string2 x GET", "MULTI;INCR n;MGET string3 string4;EXEC",
		"MULTI;INCR n;GETBIT string3 0;HGET doc0 small;EXEC", "MULTI;INCR n;HGET doc0 text;EXEC",
		"RPOP list", "LPOP list", "LPOP list 2", "BLPOP none list 0", "LMOVE list other LEFT LEFT", "SPOP set",
		"ZPOPMIN sorted 2", "BZPOPMAX sorted 0", "HGETDEL doc1 FIELDS 1 small", "HGETDEL doc1 FIELDS 1 text",
		"XREADGROUP GROUP group a COUNT 1 STREAMS stream >", "XREADGROUP GROUP group a BLOCK 0 STREAMS stream >",
		"XREADGROUP GROUP group a STREAMS stream >", "XREADGROUP GROUP group a STREAMS stream 0",
		"XAUTOCLAIM stream group b 0 0", `EVAL "return redis.call('GETDEL', 'string5')" 0`, "GET n",
	} {
		inputFor := func(i int) string {
			return strings.NewReplacer(";", "\r\n", "index CURSOR", "index "+cursors[i]).Replace(input) + "\r\n"
		}
		replies := []string{conns[0].Exchange(inputFor(0)), ""}

		var others budget.Account
		others.Open(h.Server.Buffers)
		new(others.Lease()).Force(limit / 4 * 3)
		c := conns[1]
		replies[1] = c.TryRaw(inputFor(1))
		if len(replies[0]) > budget.Prompt {
			suite.Eventually(t, input+" waits for memory", func() bool {
				c.Poll()
				return h.Server.Buffers.Waiting() == 1
			})
			others.Close()
		}
		replies[1] += c.Pushed()
		others.Close()

		for i, reply := range replies {
			if id := cursorID.FindStringSubmatch(reply); id != nil {
				cursors[i] = id[1]
				replies[i] = strings.TrimSuffix(reply, id[0])
			}
		}
		// KEYS returns its keys in a different order on each server.
		isEqual := replies[0] == replies[1] || (input == "KEYS key*" && len(replies[0]) == len(replies[1]))
		if !isEqual || strings.HasPrefix(replies[0], "-") {
			t.Errorf("%s returned %d bytes, %.80q, want %d bytes, %.80q",
				input, len(replies[1]), replies[1], len(replies[0]), replies[0])
		}
		if leased := h.Server.Buffers.Leased(); leased != 0 {
			t.Errorf("%s left %d bytes leased, want 0", input, leased)
		}
	}
}
