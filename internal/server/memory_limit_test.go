//go:build integration || long

package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// bulkRequest encodes a request whose arguments may be long or binary.
func bulkRequest(args ...string) string {
	request := fmt.Sprintf("*%d\r\n", len(args))
	for _, arg := range args {
		request += fmt.Sprintf("$%d\r\n%s\r\n", len(arg), arg)
	}
	return request
}

func TestCopy_CountsTheMemoryThatARestartNeeds(t *testing.T) {
	const limit = 4 << 20
	var single, apart, chain string
	for i := 1; i <= 20; i++ {
		single += fmt.Sprintf("COPY {a}0 {a}%d\r\n", i)
		apart += fmt.Sprintf("COPY {a}0 {b}%d\r\n", i)
		chain += fmt.Sprintf("COPY {a}%d {a}%d\r\n", i-1, i)
	}
	for name, request := range map[string]string{
		"commands":             single,
		"to another partition": apart,
		"transaction":          "MULTI\r\n" + chain + "EXEC\r\n",
		"script":               bulkRequest("EVAL", "for i = 1, 20 do redis.call('COPY', '{a}0', '{b}' .. i) end", "0"),
		"one large copy":       "COPY {a}0 {a}1\r\n" + bulkRequest("EVAL", "for i = 2, 9 do redis.call('COPY', '{a}0', '{a}' .. i) end", "0"),
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			options := harnessOptions{dir: "data", fs: disk, policy: wal.Always, settings: func(s *config.Server) { s.MemoryLimit = limit }}
			h := newHarness(t, options)
			c := h.connect()
			fillLarge(c, "RPUSH {a}0 %01000d", 600)
			if reply := c.send(request); !strings.Contains(reply, "-OOM") {
				t.Errorf("20 copies of 600 KB fit in 4 MiB: %.200q", reply)
			}
			if reply := c.send("RENAME {a}0 {b}0\r\nSAVE\r\n"); reply != "+OK\r\n+OK\r\n" {
				t.Fatalf("RENAME needs no memory: %q", reply)
			}
			options.fs = disk.CrashClone(nil)
			before := h.engine().node.PartitionSet().Limiter.Usage.Data()
			after := newHarness(t, options).engine().node.PartitionSet().Limiter.Usage.Data()
			if after > before+before/8 || after > limit+limit/4 {
				t.Errorf("%d bytes before a restart, %d after it", before, after)
			}
		})
	}
}

// compressedZeros returns a payload of DUMP for a list with one element, or a string, of 1 + 264 × runs zeros.
func compressedZeros(list bool, runs int) string {
	length := func(n int) string { return string([]byte{0x80, byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}) }
	lzf := "\x00\x00" + strings.Repeat("\xe0\xff\x00", runs)
	raw := "\x00"
	if list {
		raw = "\x01\x01"
	}
	return string(rdb.Seal([]byte(raw+"\xc3"+length(len(lzf))+length(1+264*runs)+lzf), 10))
}

func TestWrites_StoreOnlyWhatARestoreAccepts(t *testing.T) {
	const maxValue = 600_000
	c := newHarness(t, harnessOptions{settings: func(s *config.Server) { s.MaxValueBytes = maxValue }}).connect()
	longest := strings.Repeat("k", wire.MaxKeyBytes)
	tooLong := longest + "k"
	c.send("SET a 1\r\n")
	for _, step := range []struct{ request, want string }{
		{bulkRequest("SET", longest, "v"), "+OK"},
		{bulkRequest("SELECT", "3") + bulkRequest("SET", longest, "v") + bulkRequest("SELECT", "0"), "+OK\r\n+OK\r\n+OK"},
		{bulkRequest("SET", tooLong, "v"), "key is longer"},
		{bulkRequest("MSET", "b", "1", tooLong, "v"), "key is longer"},
		{bulkRequest("RENAME", "a", tooLong), "key is longer"},
		{bulkRequest("SUNIONSTORE", tooLong, "s"), "key is longer"},
		{bulkRequest("MULTI") + bulkRequest("LPUSH", tooLong, "v") + bulkRequest("EXEC"), "EXECABORT"},
		{bulkRequest("EVAL", "return redis.call('INCR', ARGV[1])", "0", tooLong), "key is longer"},
		{bulkRequest("DEL", tooLong) + bulkRequest("GET", tooLong) + bulkRequest("RENAME", tooLong, "b"), ":0\r\n$-1\r\n-ERR no such key"},
		{bulkRequest("EVAL", "return redis.call('SET', 'b', string.rep('v', 600001))", "0"), "max-value-bytes"},
		{bulkRequest("EVAL", "return redis.call('HSET', 'h', 'f', string.rep('v', 600001))", "0"), "max-value-bytes"},
		{bulkRequest("SETRANGE", "b", "600000", "v"), "exceeds maximum"},
		{bulkRequest("RESTORE", "b", "0", compressedZeros(false, 2000)) + bulkRequest("STRLEN", "b"), "+OK\r\n:528001"},
		{bulkRequest("RESTORE", "c", "0", compressedZeros(false, 3000)), "longer than max-value-bytes"},
		{bulkRequest("RESTORE", "c", "0", compressedZeros(true, 3000)), "longer than max-value-bytes"},
		{bulkRequest("RESTORE", "c", "0", compressedZeros(true, 100_000)), "expands"},
	} {
		if got := c.send(step.request); !strings.Contains(got, step.want) {
			t.Errorf("%.60q: %.200q, want %q", step.request, got, step.want)
		}
	}
}
