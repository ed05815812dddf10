//go:build unix && (integration || long) && record

package formats

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

func TestRecord_Node(t *testing.T) {
	r := record(t, "node")
	n := r.startNode(1, "--history", "0")
	c := contents{Queries: r.writeBase(n)}
	r.snapshot(n)
	pipeline(dial(t, n.Addr), values("log:"))
	c.Exchanges = append(r.writeFixCases(n), r.exceedWatchLimit(n))
	r.killAndKeep(n, "node", c)
	r.requireFiles("node/snapshots/*.snap")
	r.pack()
}

// A log entry can contain any read, but the releases so far have run long reads outside the log. The
// recorder therefore appends these entries itself, and the release then executes them at startup. It
// returns the stored reply to a retry of any single write with the same session.
func TestRecord_Reads(t *testing.T) {
	r := record(t, "reads")
	n := r.startNode(1, "--history", "0")
	placeholder := words("LPOP placeholder 2")
	var c contents
	for _, read := range readCases {
		pipeline(dial(t, n.Addr), append(lines("RPUSH placeholder a b"), read.setup...))
		time.Sleep(2 * time.Millisecond) // let the field expire
		original, retry := sessionRequest(placeholder), sessionRequest(placeholder)
		ask(t, n.Addr, original)
		n.Kill()

		entries := r.readLog(n.DataDir)
		entry := entries[len(entries)-1]
		replace := func(old, with []byte) {
			r.require(bytes.Contains(entry.Payload, old), fmt.Sprintf("%q in its last entry, %q", old, entry.Payload))
			entry.Payload = bytes.Replace(entry.Payload, old, with, 1)
		}
		replace(original.Session[:], retry.Session[:])
		replace(command.AppendCall(nil, resp.Args(placeholder...)), command.AppendCall(nil, resp.Args(read.request...)))
		entry.Index++
		log := must(wal.Open(wal.Options{FS: vfs.OS(), Dir: n.DataDir + "/log", SegmentBytes: 4 << 20, MaxRecordBytes: 1 << 10}, func(wal.Record) error { return nil }))
		must(log.Append(&entry))
		must(0, log.Close())

		must(0, n.Start(t.Context()))
		c.Exchanges = append(c.Exchanges, r.exchange(n, read.name, retry))
	}
	r.killAndKeep(n, "node", c)
	r.pack()
}

// exceedWatchLimit starts one watch more than a partition kept before command.FixWatchLimit, and
// returns the exchange that reads the first of them.
func (r recording) exceedWatchLimit(n *clustertest.Node) exchange {
	const oldLimit, batch = 4096, 256
	first := r.beginWatch(n, "watched")
	time.Sleep(2 * time.Millisecond) // so that the first watch is the first to expire
	for start := 0; start < oldLimit; start += batch {
		begin := func(i int) wire.Request { return watchRequest(strconv.Itoa(start+i), wire.WatchBegin, 0) }
		check := func(i int, response wire.Response) { must(0, response.Err()) }
		must(0, n.Flood(r.Context(), batch, begin, check))
	}
	return r.exchange(n, "WatchLimit", first)
}

// The list is larger than a log entry, and RENAME moves it to another partition.
func TestRecord_Large(t *testing.T) {
	r := record(t, "large")
	flags := words("--max-value-bytes 1MiB")
	hasHighDatabases := r.release.version >= clusterversion.V5
	if hasHighDatabases {
		flags = append(flags, "--databases", strconv.Itoa(highDatabase+1))
	}
	n := r.startNode(2, flags...)
	write := func(prefix string) {
		conn := dial(t, n.Addr)
		pipeline(conn, times(160, "RPUSH {a}"+prefix+"list #"+strings.Repeat("x", 32<<10)))
		pipeline(conn, lines("RENAME {a}"+prefix+"list {b}"+prefix+"list", "SETRANGE "+prefix+"string 1048575 x"))
		if hasHighDatabases {
			pipeline(conn, lines("SELECT 39", "SET flushed 1", "FLUSHDB", "SELECT 3", "SET "+prefix+"swapped 1",
				"SWAPDB 3 "+strconv.Itoa(highDatabase), "SELECT "+strconv.Itoa(highDatabase), "HSET "+prefix+"high f v"))
		}
	}
	write("base:")
	r.snapshot(n)
	write("log:")
	r.killAndKeep(n, "node", contents{})
	r.requireFiles("node/sideloaded/*.snap")
	r.pack()
}

func TestRecord_Compressed(t *testing.T) {
	r := record(t, "compressed")
	documents := func(prefix string, n int) [][]string {
		return times(n, "SET "+prefix+`# {"id":#,"name":"customer-#","email":"customer-#@example.com",`+
			`"address":{"street":"High-Street-#","city":"Springfield"},"newsletter":true,"status":"active"}`)
	}
	sample := r.startNode(1)
	pipeline(dial(t, sample.Addr), documents("sample:", 20_000))
	r.runClient(sample, "dictionary", r.path("values.dict"))

	n := r.startNode(1, "--compression-dictionary", r.path("values.dict"))
	c := contents{Queries: r.writeBase(n)}
	pipeline(dial(t, n.Addr), documents("snapshot:", 50))
	r.snapshot(n)
	pipeline(dial(t, n.Addr), documents("log:", 50))
	r.killAndKeep(n, "node", c)
	r.requireFiles("node/DICTIONARY")
	r.pack()
}
