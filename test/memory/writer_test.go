//go:build linux && memory

package memory

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// A dataType describes the keys that a row writes. In its command templates, K is replaced by the
// key, N by an element's number, and V by the element's value.
type dataType struct {
	name           string
	write, element string // command that creates a key, and the arguments per element
	read           string // command that returns the first value
	// Each key holds between 1 and elements values, and each value is between bytes and 2*bytes
	// long.
	elements, bytes int
}

var dataTypes = []dataType{
	// The columns are name, write, element, read, elements and bytes. For example, a "hashes" key
	// is written by one HSET with 1 to 40 fields, whose values are 200 to 400 bytes long.
	{"strings", "SET K", "V", "GET K", 1, 2000},
	{"large", "SET K", "V", "GET K", 1, 300_000},
	{"hashes", "HSET K", "N V", "HGET K 0", 40, 200},
	{"lists", "RPUSH K", "V", "LINDEX K 0", 400, 200},
	{"sets", "SADD K", "V", "SMEMBERS K", 100, 200},
	{"zsets", "ZADD K", "N V", "ZRANGE K 0 0", 200, 100},
	{"streams", "XADD K *", "N V", "XRANGE K - +", 40, 200},
	{"json", "JSON.SET K $", "V", "JSON.GET K", 1, 3000},
	cache,
	compressed,
}

// cache is the only type whose servers evict keys.
var cache = dataType{"cache", "SET K", "V", "GET K", 1, 10_000}

// compressed is the only type whose servers compress their values.
var compressed = dataType{"compressed", "SET K", "V", "GET K", 1, 2000}

// noise is 2 MiB of fixed pseudorandom text from which all values are sliced.
var noise = func() string {
	var text []byte
	for rng := rand.New(rand.NewPCG(1, 1)); len(text) < 2*mib; {
		text = strconv.AppendUint(text, rng.Uint64(), 36)
	}
	return string(text)
}()

func (d dataType) evicts() bool { return d == cache }

// value returns the value of an element. It depends only on the arguments, so verify can recompute
// it instead of storing it. The multipliers are arbitrary primes that vary the offset and the
// length.
func (d dataType) value(key, element int) string {
	value := noise[(key*7919+element*401)%mib:][:d.bytes+key*7919%d.bytes]
	if d == compressed {
		return strings.Repeat(value[:len(value)/3], 3)
	}
	if d.name == "json" {
		return `["` + value + `"]`
	}
	return value
}

// A writer keeps a node full. It writes each key only once, so that a write with an unknown outcome
// cannot mask the loss of an acknowledged one.
type writer struct {
	dataType
	tag          string // prefix of every key
	next         int    // number of the next key
	acknowledged []int  // keys that must exist
	written      int    // acknowledged bytes
	lastError    string
}

// expand fills in the placeholders of a command template (see dataType) and returns the arguments.
func (w *writer) expand(template string, key, element int) []string {
	words := strings.Fields(template)
	for i, word := range words {
		switch word {
		case "K":
			words[i] = fmt.Sprint(w.tag, "key:", key)
		case "N":
			words[i] = strconv.Itoa(element)
		case "V":
			words[i] = w.value(key, element)
		}
	}
	return words
}

// keysPerBatch returns how many keys add up to about 512 KiB. An average key has (elements+1)/2
// values of 1.5*bytes each, which gives the factor 3/4.
func (d dataType) keysPerBatch() int { return max(mib/2/(d.bytes*(d.elements+1)*3/4), 1) }

// add writes a batch of new keys, records those that were acknowledged, and reports whether the
// node is full. A cache is never reported as full, because it evicts keys instead.
func (w *writer) add(c *resptest.Client) (full bool, err error) {
	var commands [][]string
	first := w.next
	for ; len(commands) < w.keysPerBatch(); w.next++ {
		words := w.expand(w.write, w.next, 0)
		// The arbitrary multiplier 31 varies the number of elements from key to key.
		for element := range 1 + w.next*31%w.elements {
			words = append(words, w.expand(w.element, w.next, element)...)
		}
		commands = append(commands, words)
	}
	for i, reply := range c.Pipeline(commands) {
		switch {
		case resptest.Lost(reply):
			return false, fmt.Errorf("the writer lost its connection: %s", reply)
		case strings.HasPrefix(reply, "-OOM") && !w.evicts():
			full = true
		case reply[0] == '-':
			w.lastError = strings.TrimSpace(reply)
		default:
			w.acknowledged = append(w.acknowledged, first+i)
			w.written += mib / 2 / len(commands)
		}
	}
	return full, nil
}

// remove deletes a batch of random keys.
func (w *writer) remove(c *resptest.Client) {
	var commands [][]string
	for range min(w.keysPerBatch(), len(w.acknowledged)) {
		i := rand.N(len(w.acknowledged))
		last := len(w.acknowledged) - 1
		commands = append(commands, w.expand("DEL K", w.acknowledged[i], 0))
		w.acknowledged[i] = w.acknowledged[last]
		w.acknowledged = w.acknowledged[:last]
	}
	c.Pipeline(commands)
}

// run writes the given number of bytes, or stops early when ctx is done. When the node is full, run
// deletes keys to free memory if replace is set, and returns otherwise.
func (w *writer) run(ctx context.Context, c *resptest.Client, bytes int, replace bool) error {
	for goal := w.written + bytes; w.written < goal && ctx.Err() == nil; {
		full, err := w.add(c)
		if err != nil || (full && !replace) {
			return err
		}
		if full {
			w.remove(c)
			timeutil.Sleep(ctx, 10*time.Millisecond) // followers report their memory with a delay
		}
	}
	return ctx.Err()
}

// verify reads back all acknowledged keys. A cache may have evicted some of them, but must never
// return a wrong value.
func (w *writer) verify(t *testing.T, c *resptest.Client) {
	for keys := range slices.Chunk(w.acknowledged, w.keysPerBatch()) {
		var commands [][]string
		for _, key := range keys {
			commands = append(commands, w.expand(w.read, key, 0))
		}
		for i, reply := range c.Pipeline(commands) {
			evicted := w.evicts() && resptest.Match(reply, nil)
			if want := w.value(keys[i], 0); !evicted && !strings.Contains(reply, want) {
				t.Fatalf("%v returned %.200q, want %.20q", commands[i], reply, want)
			}
		}
	}
}
