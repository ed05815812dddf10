package engine_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests that writes respect the node's memory limit and the size limits on keys and
// values, including writes that store far more data than the request itself contains.

// Copies of a large collection can share memory while the node is running, but are loaded
// separately after a restart. COPY must therefore be charged for the full size, so that the data
// still fits within the memory limit after a restart.
func TestCopy_IsChargedForTheMemoryNeededAfterARestart(t *testing.T) {
	const limit = 4 << 20
	var samePartition, crossPartition, chain string
	for i := 1; i <= 20; i++ {
		samePartition += fmt.Sprintf("COPY {a}0 {a}%d\r\n", i)
		crossPartition += fmt.Sprintf("COPY {a}0 {b}%d\r\n", i)
		chain += fmt.Sprintf("COPY {a}%d {a}%d\r\n", i-1, i)
	}
	for name, request := range map[string]string{
		"commands":             samePartition,
		"to another partition": crossPartition,
		"transaction":          "MULTI\r\n" + chain + "EXEC\r\n",
		"script": resptest.Command("EVAL",
			"for i = 1, 20 do redis.call('COPY', '{a}0', '{b}' .. i) end", "0"),
		"one large copy": "COPY {a}0 {a}1\r\n" +
			resptest.Command("EVAL", "for i = 2, 9 do redis.call('COPY', '{a}0', '{a}' .. i) end", "0"),
	} {
		t.Run(name, func(t *testing.T) {
			disk := vfs.NewMem()
			options := harness.Options{Dir: "data", FS: disk, Policy: wal.Always,
				Settings: func(s *config.Server) { s.MemoryLimit = limit }}
			h := harness.New(t, options)
			c := h.Connect()
			// Create a list of 600 elements of 1000 bytes each.
			fillLarge(c, "RPUSH {a}0 %01000d", 600)
			if reply := c.Exchange(request); !strings.Contains(reply, "OOM ") {
				t.Errorf("20 copies of a 600 KB list with a 4 MiB limit returned %.200q, want an OOM error", reply)
			}
			c.Want("+OK", "RENAME {a}0 {b}0") // RENAME does not need additional memory
			c.Want("+OK", "SAVE")
			// Start a second node from a copy of the disk, and compare the memory usage of the two
			// nodes.
			options.FS = disk.CrashClone(nil)
			before := h.Node.PartitionSet().Limiter.Usage.Data()
			after := harness.New(t, options).Node.PartitionSet().Limiter.Usage.Data()
			if after > before+before/8 || after > limit+limit/4 {
				t.Errorf("the data uses %d bytes before a restart and %d after it, want about the same, "+
					"and near or below the limit", before, after)
			}
		})
	}
}

// compressedZeros returns a compressed DUMP payload that expands to 1 + 264*runs zero bytes. The
// value is a list with one element if list is true, and a string otherwise.
func compressedZeros(list bool, runs int) string {
	// In RDB, the byte 0x80 introduces a 32-bit big-endian length.
	length := func(n int) string { return string([]byte{0x80, byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}) }
	// The LZF stream is one literal zero, followed by back-references of 264 bytes each.
	lzf := "\x00\x00" + strings.Repeat("\xe0\xff\x00", runs)
	// The payload starts with the RDB type and, for a list, the element count. The byte 0xc3
	// introduces an LZF-compressed string.
	raw := "\x00"
	if list {
		raw = "\x01\x01"
	}
	return string(rdb.Seal([]byte(raw+"\xc3"+length(len(lzf))+length(1+264*runs)+lzf), 10))
}

// No command may store a key or value that exceeds the size limits, because the data could then not
// be restored. This includes values that are built by scripts or expanded from a compressed
// payload.
func TestWrites_RejectOversizedKeysAndValues(t *testing.T) {
	const maxValue = 600_000
	c := harness.New(t, harness.Options{Settings: func(s *config.Server) { s.MaxValueBytes = maxValue }}).Connect()
	longest := strings.Repeat("k", wire.MaxKeyBytes)
	// A key of the maximum length is accepted, even in a database whose keys are stored with a
	// prefix.
	for _, db := range []int{3, 0} {
		c.Want("+OK", "SELECT", db)
		c.Want("+OK", "SET", longest, "v")
	}

	tooLong := longest + "k"
	const keyError = resptest.Contains("key is longer")
	c.Want("+OK", "SET a 1")
	c.Want(keyError, "SET", tooLong, "v")
	c.Want(keyError, "MSET b 1", tooLong, "v")
	c.Want(keyError, "RENAME a", tooLong)
	c.Want(keyError, "SUNIONSTORE", tooLong, "s")
	c.Want(keyError, "EVAL", "return redis.call('INCR', ARGV[1])", 0, tooLong)
	c.Want("+OK", "MULTI")
	c.Want(keyError, "LPUSH", tooLong, "v")
	c.Want("-EXECABORT...", "EXEC")

	// Commands that cannot create the key accept an oversized key name.
	c.Want(0, "DEL", tooLong)
	c.Want(nil, "GET", tooLong)
	c.Want("-ERR no such key", "RENAME", tooLong, "b")

	const valueError = resptest.Contains("max-value-bytes")
	c.Want(valueError, "EVAL", "return redis.call('SET', 'b', string.rep('v', ARGV[1]))", 0, maxValue+1)
	c.Want(valueError, "EVAL", "return redis.call('HSET', 'h', 'f', string.rep('v', ARGV[1]))", 0, maxValue+1)
	c.Want(resptest.Contains("exceeds maximum"), "SETRANGE b", maxValue, "v")

	// 2000 runs expand to 528,001 bytes, which is within the limit. 3000 runs expand to 792,001
	// bytes.
	c.Want("+OK", "RESTORE b 0", compressedZeros(false, 2000))
	c.Want(528_001, "STRLEN b")
	c.Want("longer than "+valueError, "RESTORE c 0", compressedZeros(false, 3000))
	c.Want("longer than "+valueError, "RESTORE c 0", compressedZeros(true, 3000))
	c.Want(resptest.Contains("expands"), "RESTORE c 0", compressedZeros(true, 100_000))
}

func TestMemoryLimit_RejectsWritesButAllowsReads(t *testing.T) {
	h := harness.New(t, harness.Options{Settings: func(c *config.Server) { c.MemoryLimit = 1 << 20 }})
	c := h.Connect()
	value := strings.Repeat("x", 10_000)
	rejected := false
	for i := range 1000 {
		// The expression generates distinct keys, the first of which is "kaa".
		reply := c.Do("SET k" + strings.Repeat("k", i%50) + string(rune('a'+i%26)) + string(rune('a'+i/26%26)) +
			" " + value)
		if strings.HasPrefix(reply, "-OOM command not allowed when used memory > 'maxmemory'.") {
			rejected = true
			break
		}
	}
	if !rejected {
		t.Fatal("wrote 10 MB with a 1 MiB memory limit, want an OOM error")
	}
	if got := c.DoAll("GET kaa", "DEL kaa"); !strings.HasPrefix(got, "$") || strings.HasPrefix(got, "$-1") {
		t.Errorf("GET and DEL at the memory limit returned %.40q, want them to succeed", got)
	}
}
