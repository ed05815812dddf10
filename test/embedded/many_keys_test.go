//go:build integration || long

package embedded

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file tests commands with thousands of keys. Keys are protected by a fixed set of locks (lock
// stripes), so such a command could hold most of them and stall all writers. Instead, a blocking
// command locks its keys in small groups, and a long read releases its locks periodically while
// still returning an atomic result.
//
// startPort(t, kind, key) starts the servers and returns an address. The kind "many partitions" is
// a single node with 12 partitions. The other kinds use three nodes: "own client port" is the node
// that leads the partition of key, and "other client port" is a node that has to forward requests
// to it. bubble.Run runs a subtest on a simulated clock and network. keyInPartition(prefix, p)
// returns a key in partition p of 12. key.whileRead waits until the server is blocked in a read of
// a key from newSlowKey, runs a function, and then releases the read. otherWrites returns a
// function that writes to keys in every lock stripe and checks that it is not delayed.

// manyKeys holds the keys from which a test builds large requests.
type manyKeys struct {
	tag     string   // hash tag for a request's individual keys, such as a destination
	absent  []string // keys that do not exist
	strings []string // keys that hold strings, once the test has set them
	noBlock bool     // whether to send XREAD without BLOCK
}

// newManyKeys returns n keys of each kind, cycling through the hash tags.
func newManyKeys(n int, tags ...string) manyKeys {
	k := manyKeys{tag: tags[0]}
	for i := range n {
		tag := tags[i%len(tags)]
		k.absent = append(k.absent, fmt.Sprint(tag, "k", i))
		k.strings = append(k.strings, fmt.Sprint(tag, "s", i))
	}
	return k
}

// arguments returns the arguments of a large request for the named command, in the form that
// resptest.Command takes, or nil if there is no such request. It must cover every command that can
// block or take any number of keys, except those in withoutManyKeys.
func (k manyKeys) arguments(name string) []any {
	const timeout = "0.01"
	n := len(k.absent)
	from := k.tag + "from"
	to := k.tag + "to"
	repeated := func(word string) []string { return slices.Repeat([]string{word}, n) }

	switch name {
	case "mget", "exists", "touch", "vega|version", "watch":
		return []any{k.strings}
	case "pfcount", "sinter", "sunion", "sdiff", "del", "unlink":
		return []any{k.absent}
	case "sintercard", "sunioncard", "sdiffcard", "zunion", "zinter", "zdiff", "zintercard":
		return []any{n, k.absent}
	case "json.mget":
		return []any{k.absent, "."}
	case "mset", "msetnx":
		return []any{withValues(k.absent, "-w", "1")}
	case "msetex":
		return []any{n, withValues(k.absent, "-w", "1")}
	case "json.mset":
		return []any{withValues(k.absent, "-j", ".", "1")}
	case "bitop":
		return []any{"OR", to, k.absent}
	case "pfmerge", "sinterstore", "sunionstore", "sdiffstore":
		return []any{to, k.absent}
	case "zunionstore", "zinterstore", "zdiffstore":
		return []any{to, n, k.absent}
	case "lmpop":
		return []any{n, k.absent, "LEFT"}
	case "zmpop":
		return []any{n, k.absent, "MIN"}
	case "blpop", "brpop", "bzpopmin", "bzpopmax":
		return []any{k.absent, timeout}
	case "blmpop":
		return []any{timeout, n, k.absent, "LEFT"}
	case "bzmpop":
		return []any{timeout, n, k.absent, "MIN"}
	case "blmove", "blmovem":
		return []any{from, to, "LEFT", "LEFT", timeout}
	case "brpoplpush":
		return []any{from, to, timeout}
	case "xread":
		if k.noBlock {
			return []any{"STREAMS", k.absent, repeated("0")}
		}
		// Options can be repeated too, and the last value counts.
		return []any{withValues(repeated("BLOCK"), "", "0"), "BLOCK", 10, "STREAMS", k.absent, repeated("0")}
	case "xreadgroup":
		return []any{"GROUP", "g", "c", repeated("NOACK"), "BLOCK", 10, "STREAMS", repeated(k.tag + "stream"), repeated(">")}
	case "eval", "eval_ro":
		return []any{"for _, k in ipairs(KEYS) do redis.call('EXISTS', k) end", n, k.strings}
	case "vega|exec", "vega|commit": // watch each key at version 0 and run one GET
		return []any{n, withValues(k.absent, "", "0"), 2, "GET", k.tag + "own"}
	}
	return nil
}

// withoutManyKeys lists the commands that do not need their own large request.
var withoutManyKeys = []string{
	"evalsha", "evalsha_ro", "fcall", "fcall_ro", // run like EVAL
	"sort", "sort_ro", "georadius", "georadiusbymember", // take at most two keys
	"migrate",                    // runs like a script and needs a second server
	"ssubscribe", "sunsubscribe", // add or remove their channels one at a time
}

// withValues returns the keys with values inserted after each one. It appends suffix to each key,
// so that a write can leave the original keys absent.
func withValues(keys []string, suffix string, values ...string) (args []string) {
	for _, key := range keys {
		args = append(args, key+suffix)
		args = append(args, values...)
	}
	return args
}

// request encodes the large request for a command.
func (k manyKeys) request(spec *command.Spec) string {
	name := strings.Split(spec.FullName(), "|")
	return resptest.Command(append([]any{name}, k.arguments(spec.FullName())...)...)
}

// createGroup creates the consumer group that XREADGROUP needs.
func (k manyKeys) createGroup(c *resptest.Client) {
	c.Want("+OK", "XGROUP CREATE", k.tag+"stream", "g", 0, "MKSTREAM")
}

// commandsWithManyKeys returns the commands for which a large request is defined. It fails the test
// if a command needs such a request and has none.
func commandsWithManyKeys(t *testing.T) (specs []*command.Spec) {
	table := types.Table()
	for id := range table.MaxID() + 1 {
		spec := table.ByID(uint16(id))
		hasRequest := manyKeys{}.arguments(spec.FullName()) != nil
		// A command needs a request if it can block, if its keys extend to the end of its
		// arguments, or if it locates its keys with a function.
		needsRequest := spec.Wait != nil || spec.LastKey < 0 || spec.FindKeys != nil
		if hasRequest {
			specs = append(specs, spec)
		} else if needsRequest && !slices.Contains(withoutManyKeys, spec.FullName()) {
			t.Errorf("add %s to manyKeys.arguments", spec.FullName())
		}
	}
	return specs
}

// observeWaits returns a command table that calls observe whenever a blocking command checks a
// group of its keys. The keys of the group are locked together and appear in args.
func observeWaits(observe func(args [][]byte)) *command.Table {
	table := types.NewTable()
	for _, spec := range table.All() {
		if spec.Wait == nil {
			continue
		}
		observed := *spec.Wait // copied, because commands may share the original
		ready := observed.Ready
		observed.Ready = func(c *command.Call, again bool) command.Found {
			// Ignore attempts to execute the command, which may lock more keys, like any read. Only
			// the checks made while it waits are of interest.
			if isAttempt := c.Limits.Reply != 0; !isAttempt {
				observe(c.Args)
			}
			return ready(c, again)
		}
		spec.Wait = &observed
	}
	return table
}

func TestManyKeys_AreLockedInGroupsByBlockingCommands(t *testing.T) {
	t.Parallel()
	keys := newManyKeys(3*command.KeysPerLock, "{many}")
	for _, port := range []string{"many partitions", "own client port", "other client port", "router"} {
		bubble.Run(t, port, func(t *testing.T) {
			var observed atomic.Bool
			table := observeWaits(func(args [][]byte) {
				observed.Store(true)
				if n := bytes.Count(bytes.Join(args, nil), []byte(keys.tag)); n > command.KeysPerLock {
					t.Errorf("%s locked %d keys together, want at most %d", args[0], n, command.KeysPerLock)
				}
				const maxArgs = 2*command.KeysPerLock + 10 // the keys, their IDs and a few options
				if len(args) > maxArgs {
					t.Errorf("%s checked a group with %d arguments, want at most %d", args[0], len(args), maxArgs)
				}
			})
			c := dialRESP3(t, startPort(t, port, keys.tag, withCommands(t, table)))
			keys.createGroup(c)
			for _, spec := range commandsWithManyKeys(t) {
				if spec.Wait == nil {
					continue
				}
				c.SendRaw(keys.request(spec))
				if reply := c.Receive(); !resptest.Match(reply, nil) {
					t.Errorf("%s returned %.100q, want a timeout", spec.Name, reply)
				}
				if !observed.Swap(false) {
					t.Errorf("%s never checked its keys", spec.Name)
				}
			}
			// The excess arguments of an invalid request are not copied for every group either.
			excess := slices.Repeat([]string{"x"}, len(keys.absent))
			c.Want("-ERR syntax error", "BLMPOP 0", len(keys.absent), keys.absent, "LEFT", "COUNT", 1, excess)

			// Checking the streams borrows megabytes from the connection's account, which must be returned.
			if used := regexp.MustCompile(`buffers_used:\d{7,}`).FindString(c.Do("INFO memory")); used != "" {
				t.Errorf("INFO reports %s after the commands have finished, want less than 1 MB", used)
			}
		})
	}
}

// A read normally becomes slow, and starts releasing its lock stripes, because of the work that it
// reports for each value. Here each key reports no work, so the number of keys alone must have that
// effect. If the read keeps its locks, the other writes block and the test hangs.
func TestManyKeys_MakeAReadSlowEvenIfItCountsNoWork(t *testing.T) {
	t.Parallel()
	a := "{" + keyInPartition("a", 1) + "}"
	b := "{" + keyInPartition("b", 7) + "}"
	for _, port := range []string{"many partitions", "other client port"} {
		bubble.Run(t, port, func(t *testing.T) {
			addr := startPort(t, port, a, withSlowKeys(t))
			reader := dialRESP3(t, addr)
			write := otherWrites(dialRESP3(t, addr), a, b)
			for _, spec := range commandsWithManyKeys(t) {
				if spec.Kind != command.KindRead {
					continue
				}
				key := newSlowKey(a)
				key.work = 0
				repeated := slices.Repeat([]string{key.name}, command.CheckpointSteps+1)
				keys := manyKeys{tag: a, absent: repeated, strings: repeated, noBlock: true}

				reader.SendRaw(keys.request(spec))
				key.whileRead(t, spec.Name, write)
				reader.WantNext(resptest.Any)
			}
		})
	}
}

// A read of this many keys lets writers run while it is in progress. It must still see each write
// either completely or not at all.
func TestManyKeys_AreReadAtomically(t *testing.T) {
	t.Parallel()
	// This is just enough keys for the read to reach a checkpoint, where it releases its locks.
	const n = command.CheckpointSteps + 1
	addr := vegadbtest.Start(t, func(c *vegadb.Config) { c.Partitions = 2 }).Addr()
	keys := newManyKeys(n, "").absent
	// The writer changes only these four keys, which are spread over the whole request.
	sample := func(all []string) []string { return []string{all[0], all[n/3], all[n/2], all[n-1]} }

	writer := resptest.Dial(t, addr)
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { writeTogether(t, writer, sample(keys)) })

	reader := resptest.Dial(t, addr)
	for range suite.Size(20, 200) {
		values := resptest.Strings(reader.Do("MGET", keys))
		if len(values) != n {
			t.Fatalf("MGET returned %.100q, want %d values", values, n)
		}
		if got := sample(values); slices.Min(got) != slices.Max(got) {
			t.Fatalf("keys that are always written together have the values %q, want equal values", got)
		}
	}
}

// writeTogether keeps sending commands that each change all of keys, until the test ends.
func writeTogether(t *testing.T, c *resptest.Client, keys []string) {
	write := func(command ...any) {
		if reply := c.Do(command...); !resptest.Match(reply, resptest.Any) {
			t.Errorf("%v returned %q, want no error", command, reply)
		}
	}
	const roundsPerPhase = 30
	for round := 0; t.Context().Err() == nil; round++ {
		write("MSET", withValues(keys, "", fmt.Sprint("first", round)))
		write("DEL", keys)
		write("MSET", withValues(keys, "", fmt.Sprint("second", round)))
		// SWAPDB restarts the read, which would mask the other cases, so send it only in every
		// other phase.
		if phase := round / roundsPerPhase; phase%2 == 1 {
			write("SWAPDB 0 1")
		}
	}
}
