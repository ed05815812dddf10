//go:build linux && memory

package memory

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file contains the scenarios that free a lot of memory on a full node: shrinking huge
// collections, and deleting or expiring many keys. The freed blocks are scattered, so the node must
// compact its data before it can return them to the system.
//
// The scenarios are methods of row, a set of real servers that each run in a cgroup limited to
// r.cgroupBytes. r.startWriters(ctx, t, n, false)() writes n bytes or stops when the nodes are
// full, and r.settle waits until all nodes have caught up. w.expand(template, key, element) builds
// a command from a template (see hugeType). c.Want(want, command...) sends a command and checks its
// reply.

// A hugeType describes how to build a very large collection of one type. In its command templates,
// K stands for the key, N for an element's number, and V for the element's value.
type hugeType struct {
	name, add, remove, length string
}

var hugeTypes = []hugeType{
	{"hashes", "HSET K N V", "HDEL K N", "HLEN K"},
	{"lists", "RPUSH K V", "LPOP K", "LLEN K"},
	{"sets", "SADD K V", "SREM K V", "SCARD K"},
	{"zsets", "ZADD K N V", "ZREM K V", "ZCARD K"},
	{"streams", "XADD K N job V", "XDEL K N", "XLEN K"},
}

// hugeKeys is the number of collections that fill a node. They grow side by side, so their memory is interleaved.
const hugeKeys = 3

// hugeCollections fills the nodes with a few huge collections. It then downloads them as an RDB
// file, deletes one, removes a third of the elements from the others, and restarts the nodes.
func (r *row) hugeCollections(t *testing.T, h hugeType) {
	defer r.logPeak(t)()
	c := r.dial(t)
	w := &writer{dataType: dataType{bytes: 1500}}
	// added holds the element numbers in each collection.
	var added [hugeKeys][]int
	for first := 1; !r.nearlyFull(c); first += 100 {
		var commands [][]string
		for i := range 100 * hugeKeys {
			commands = append(commands, w.expand(h.add, i%hugeKeys, first+i/hugeKeys))
		}
		for i, reply := range c.Pipeline(commands) {
			if resptest.Lost(reply) || reply[0] == '-' {
				t.Fatalf("%.40q returned %q, want success", commands[i], reply)
			}
			added[i%hugeKeys] = append(added[i%hugeKeys], first+i/hugeKeys)
		}
	}
	if keys := r.download(t); keys != hugeKeys {
		t.Errorf("the RDB file has %d keys, want %d", keys, hugeKeys)
	}

	// Delete collection 0, which leaves gaps between the elements of the others.
	c.Want(1, w.expand("DEL K", 0, 0))
	r.awaitCompaction(t)
	for key := 1; key < hugeKeys; key++ {
		// Remove every third element, in pipelines of 100 commands.
		for i := 0; i < len(added[key]); i += 300 {
			c.Pipelined(func(p *resptest.Pipeline) {
				for j := i; j < min(i+300, len(added[key])); j += 3 {
					p.Want(resptest.Any, w.expand(h.remove, key, added[key][j]))
				}
			})
		}
	}
	r.awaitCompaction(t)
	r.restart(t)
	for key := 1; key < hugeKeys; key++ {
		r.dial(t).Want(len(added[key])*2/3, w.expand(h.length, key, 0))
	}
}

// nearlyFull reports whether the data has reached 95% of its limit.
func (r *row) nearlyFull(c *resptest.Client) bool { return r.holds(c, 95) }

// holds reports whether the data has reached the given percentage of maxmemory.
func (r *row) holds(c *resptest.Client, percent int) bool {
	info := memoryInfo(c)
	return info["used_memory"] >= info["maxmemory"]/100*percent
}

// download fetches an RDB file the way "redis-cli --rdb" does, and returns the number of keys in
// it.
func (r *row) download(t *testing.T) (keys int) {
	c := r.dial(t)
	c.Timeout = *stepTimeout
	c.Want("+OK", "REPLCONF capa eof rdb-only 1")
	c.Send("SYNC")
	stream, err := io.ReadAll(c)
	must(t, err)
	// The reply is a line "$EOF:<marker>", then the file, then the marker again.
	header, file, _ := strings.Cut(string(stream), "\r\n")
	file, complete := strings.CutSuffix(file, strings.TrimPrefix(header, "$EOF:"))
	if !complete {
		t.Fatalf("SYNC returned %.100q and %d more bytes, want a complete file", header, len(file))
	}
	reader, err := rdb.NewReader(strings.NewReader(file), rdb.Options{})
	must(t, err)
	for reader.Next() {
		keys++
	}
	must(t, reader.Err())
	return keys
}

// awaitCompaction waits until every node has returned most of its free memory to the system.
func (r *row) awaitCompaction(t *testing.T) {
	r.settle(t)
	for _, n := range r.Nodes() {
		c := resptest.Dial(t, n.Addr)
		must(t, clustertest.Poll(stepContext(t), func() error {
			info := memoryInfo(c)
			if len(info) == 0 {
				t.Fatalf("%v did not reply to INFO memory", n)
			}
			if free := info["resident_free"]; free > r.cgroupBytes/16 {
				return fmt.Errorf("the tables on %v still hold %d bytes of free memory", n, free)
			}
			return nil
		}))
	}
}

// scatteredDeletions deletes every fourth key, which leaves free blocks everywhere.
func (r *row) scatteredDeletions(t *testing.T) { r.removeAQuarter(t, "DEL K") }

// massExpiry makes every fourth key expire at the same time.
func (r *row) massExpiry(t *testing.T) {
	now, err := strconv.Atoi(resptest.Strings(r.dial(t).Do("TIME"))[0])
	must(t, err)
	r.removeAQuarter(t, fmt.Sprint("EXPIREAT K ", now+5))
}

// removeAQuarter fills the nodes, applies command to every fourth key, waits until the memory has
// been released, and fills the nodes again.
func (r *row) removeAQuarter(t *testing.T, command string) {
	must(t, r.startWriters(stepContext(t), t, r.cgroupBytes, false)())
	c := r.dial(t)
	before := memoryInfo(c)["used_memory"]
	for _, w := range r.writers {
		var kept []int
		c.Pipelined(func(p *resptest.Pipeline) {
			for i, key := range w.acknowledged {
				if i%4 == 0 {
					p.Want(resptest.AnyInt, w.expand(command, key, 0))
				} else {
					kept = append(kept, key)
				}
			}
		})
		w.acknowledged = kept
	}
	must(t, clustertest.Poll(stepContext(t), func() error {
		// A quarter of the keys are being removed. Wait until usage has dropped by at least an
		// eighth.
		if used := memoryInfo(c)["used_memory"]; used > before/8*7 {
			return fmt.Errorf("used_memory is still %d bytes, down from %d", used, before)
		}
		return nil
	}))
	r.awaitCompaction(t)
	must(t, r.startWriters(stepContext(t), t, r.cgroupBytes, false)())
}
