package keys_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// The test dumps a key of each type, restores it under another name, and checks that both keys give
// the same replies. It also covers restoring over an existing key, with a TTL, and from a corrupt
// payload.
func TestDump_EveryTypeSurvivesDumpAndRestore(t *testing.T) {
	x := commandtest.New(t, types.Table(), 4)
	run := func(words ...string) string {
		args := make([][]byte, len(words))
		for i, word := range words {
			args[i] = []byte(word)
		}
		return x.Run(args)
	}
	for _, line := range []string{
		"SET string v", "RPUSH list a b c", "SADD set 1 2 x", "ZADD zset 1.5 a -inf b", "HSET hash f v g w", "HPEXPIREAT hash 4000000000000 FIELDS 1 f",
		"XADD stream 1-1 a b", "XADD stream 2-1 a c d e", "XADD stream 3-1 x y", "XDEL stream 2-1", "XGROUP CREATE stream g 0", "XREADGROUP GROUP g me COUNT 1 STREAMS stream >",
	} {
		if reply := run(strings.Fields(line)...); strings.HasPrefix(reply, "-") {
			t.Fatalf("%s = %q, want no error", line, reply)
		}
	}
	// In each read command, "@" stands for the key.
	for key, reads := range map[string][]string{
		"string": {"GET @"}, "list": {"LRANGE @ 0 -1"}, "set": {"SMEMBERS @"}, "zset": {"ZRANGE @ 0 -1 WITHSCORES"}, "hash": {"HGETALL @", "HPEXPIRETIME @ FIELDS 2 f g"},
		"stream": {"XRANGE @ - +", "XINFO STREAM @ FULL", "XPENDING @ g", "XPENDING @ g - + 9"},
	} {
		payload := resptest.Words(run("DUMP", key))
		// The first RESTORE creates the copy. The second must fail, because the key now exists.
		for i, want := range []string{"+OK\r\n", "-BUSYKEY"} {
			if got := run("RESTORE", "copy", "0", payload); !strings.HasPrefix(got, want) {
				t.Errorf("%s: RESTORE attempt %d = %q, want prefix %q", key, i+1, got, want)
			}
		}
		// The copy must give the same replies as the original.
		for _, request := range reads {
			want := run(strings.Fields(strings.Replace(request, "@", key, 1))...)
			got := run(strings.Fields(strings.Replace(request, "@", "copy", 1))...)
			if got != want {
				t.Errorf("%s on the restored key = %q, want %q", request, got, want)
			}
		}
		// REPLACE overwrites the key. The clock does not advance, so the TTL is exact.
		if got := run("RESTORE", "copy", "5000", payload, "REPLACE"); got != "+OK\r\n" || run("PTTL", "copy") != ":5000\r\n" {
			t.Errorf("%s: RESTORE with a TTL = %s and PTTL = %s, want OK and 5000", key, got, run("PTTL", "copy"))
		}
		// Corrupt the last byte of the payload, which is part of its checksum.
		run("DEL", "copy")
		if got := run("RESTORE", "copy", "0", payload[:len(payload)-1]+"?"); got != "-ERR DUMP payload version or checksum are wrong\r\n" || run("EXISTS", "copy") != ":0\r\n" {
			t.Errorf("%s: RESTORE of a corrupt payload = %s, want a checksum error and no new key", key, got)
		}
	}
}
