//go:build redis

package differential

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file drives the differential test. It generates random command sequences from a grammar (see
// grammar_test.go), runs each one on VegaDB and on a real Redis server, and compares the replies
// and the final data. A sequence that exposes a new difference is shrunk to a minimal example
// before it is reported.

var (
	sequences = flag.Int("sequences", 1000, "number of command sequences to run")
	firstSeed = flag.Uint64("seed", 0, "seed of the first sequence (0 derives it from the clock)")
	only      = flag.String("section", "", "section of the grammar from which to draw most commands "+
		"(default: a random section for each sequence)")
	nodes = flag.Int("nodes", 1, "number of nodes; with more than 1, test the client port of a cluster "+
		"with 12 partitions")
	server = flag.String("server", "", "address of the server to compare with Redis (default: start a node)")
)

// maxDifferences is the number of reported differences after which the test gives up.
const maxDifferences = 100

func TestCommands_MatchRedisRepliesAndData(t *testing.T) {
	t.Run("plain", func(t *testing.T) { compareCommands(t, newComparison(t)) })
	t.Run("compressed", func(t *testing.T) {
		compareCommands(t, newComparison(t, func(c *vegadb.Config) { c.Compression = true }))
	})
}

func compareCommands(t *testing.T, c *comparison) {
	g := readGrammar(t)
	c.skipUnknown(g)
	seed := *firstSeed
	if seed == 0 {
		seed = uint64(time.Now().UnixNano() / 1e6)
	}
	t.Logf("running %d sequences, starting with seed %d", *sequences, seed)
	commands := 0
	for range *sequences {
		steps := g.sequence(seed, *only)
		commands += len(steps)
		c.examine(seed, steps)
		if seed++; len(c.seen) >= maxDifferences {
			t.Fatalf("giving up after %d differences", maxDifferences)
		}
	}
	t.Logf("compared %d commands", commands)
}

// Each pipeline concatenates several sequences, so that it spans several bundles (the groups of
// pipelined commands that the server executes together). In a cluster, the pipelines are sent to
// each node in turn, to cover both leaders and followers.
func TestPipelines_MatchRedisAtAnyClusterSize(t *testing.T) {
	seed := cmp.Or(*firstSeed, uint64(time.Now().UnixMilli()))
	for _, size := range []struct{ nodes, partitions int }{{1, 1}, {1, 12}, {3, 1}, {3, 12}} {
		t.Run(fmt.Sprintf("%d nodes, %d partitions", size.nodes, size.partitions), func(t *testing.T) {
			configure := func(c *vegadb.Config) {
				c.Partitions = size.partitions
				c.Compression = size.partitions > 1
			}
			var addresses []string
			if size.nodes == 1 {
				addresses = []string{vegadbtest.Start(t, configure).Addr()}
			} else {
				addresses = vegadbtest.StartCluster(t, size.nodes, configure).Addrs()
			}
			var comparisons []*comparison
			g := readGrammar(t)
			for _, address := range addresses {
				comparisons = append(comparisons, compareWith(t, address))
			}
			comparisons[0].skipUnknown(g)
			// Run one pipeline for every ten requested sequences, rounding up. Each has four parts.
			for i := range uint64(*sequences+9) / 10 {
				var steps []step
				for part := range uint64(4) {
					steps = append(steps, g.sequence((seed+i)*4+part, *only)...)
				}
				comparisons[(seed+i)%uint64(size.nodes)].examine(seed+i, steps)
			}
		})
	}
}

// A comparison holds connections to both servers and tracks the differences found so far.
type comparison struct {
	t           *testing.T
	addresses   [2]string           // Redis, then VegaDB
	redis, vega [4]*resptest.Client // indexed by RESP version
	allowed     []allowance
	// seen holds the signatures of the differences that have been reported.
	seen    map[string]bool
	missing map[string][]string // unsupported commands, by server name
	// If listeners is set, keyspace events are compared instead of replies (see events_test.go).
	listeners []*resptest.Client
}

// An allowance is a known difference, parsed from one line of testdata/differences.txt.
type allowance struct{ command, redis, vega *regexp.Regexp }

func newComparison(t *testing.T, options ...func(*vegadb.Config)) *comparison {
	if *server != "" {
		return compareWith(t, *server)
	}
	return compareWith(t, inprocess.OneServer(t, *nodes, options...))
}

// compareWith starts a Redis server and returns a comparison between it and the server at address.
func compareWith(t *testing.T, address string) *comparison {
	c := &comparison{t: t, seen: map[string]bool{}, missing: map[string][]string{}, addresses: [2]string{realredis.Start(t), address}}
	c.connect(2)
	c.connect(3)
	data, err := os.ReadFile("testdata/differences.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		// The columns are patterns for the command, Redis's reply and VegaDB's reply, and then the
		// reason for the difference.
		if columns := strings.Split(strings.TrimSpace(line), " ~ "); len(columns) == 4 {
			c.allowed = append(c.allowed,
				allowance{compileAnchored(columns[0]), compileAnchored(columns[1]), compileAnchored(columns[2])})
		} else if line[0] != '#' && line != "\n" {
			t.Fatalf("line in testdata/differences.txt does not have four columns: %s", line)
		}
	}
	return c
}

// connect opens a connection to each server, using the given RESP version.
func (c *comparison) connect(version int) {
	hello := fmt.Sprintf("HELLO %d", version)
	dial := func(address string) *resptest.Client {
		conn := resptest.Dial(c.t, address, hello)
		conn.Timeout = 10 * time.Second // a generated command may block
		return conn
	}
	c.redis[version] = dial(c.addresses[0])
	c.vega[version] = dial(c.addresses[1])
}

// compileAnchored compiles a case-insensitive pattern that must match the whole input.
func compileAnchored(pattern string) *regexp.Regexp {
	return regexp.MustCompile("(?is)^(?:" + pattern + ")$")
}

// skipUnknown removes from g the commands that either server does not support.
func (c *comparison) skipUnknown(g *grammar) {
	g.forms = slices.DeleteFunc(g.forms, func(f form) bool { return !c.known(f.name) })
	for name, list := range c.missing {
		c.t.Logf("skipped %d commands that %s does not support: %s", len(list), name, strings.Join(list, " "))
	}
}

// known reports whether both servers support a command. It records an unsupported command in
// c.missing.
func (c *comparison) known(command string) bool {
	known := true
	for name, conn := range map[string]*resptest.Client{"VegaDB": c.vega[2], "Redis": c.redis[2]} {
		if info, _ := parse(conn.Do("COMMAND", "INFO", command)); len(info.items) == 1 && info.items[0].items != nil {
			continue
		}
		known = false
		if !slices.Contains(c.missing[name], command) {
			c.missing[name] = append(c.missing[name], command)
		}
	}
	return known
}

// A difference describes the first point in a sequence at which the servers disagree.
type difference struct {
	at          int // index of the step, or -1 if only the final data differs
	command     step
	redis, vega reply
}

// quoted matches the parts of an error message that vary with the arguments.
var quoted = regexp.MustCompile(`'[^']*'|: .*`)

// signature classifies the difference. It is used to recognize the same difference while shrinking
// a sequence, and to avoid reporting it twice.
func (d *difference) signature() string {
	class := func(r reply) string {
		if r.kind == '-' {
			return quoted.ReplaceAllString(r.text, "")
		}
		return string(r.kind)
	}
	return fmt.Sprint(len(d.command.wrapper), strings.ToUpper(d.command.args[0]), d.at < 0, class(d.redis), class(d.vega))
}

// examine runs a sequence on both servers. When it finds a new difference, it shrinks the sequence
// and reports it. It then removes the offending step and runs the sequence again, so that one
// difference does not hide later ones.
func (c *comparison) examine(seed uint64, steps []step) {
	// Even seeds use RESP2, and odd seeds use RESP3.
	version := 2 + int(seed%2)
	for len(steps) > 0 {
		d := c.run(version, steps)
		if d == nil {
			return
		}
		if sig := d.signature(); !c.seen[sig] && !c.allows(d.command, d.redis, d.vega) {
			c.seen[sig] = true
			shortest := d
			steps := shrink(steps, func(shorter []step) bool {
				e := c.run(version, shorter)
				if e == nil || e.signature() != sig {
					return false
				}
				shortest = e
				return true
			})
			c.report(seed, version, steps, shortest)
		}
		if d.at < 0 {
			return
		}
		steps = slices.Delete(steps, d.at, d.at+1)
	}
}

func (c *comparison) report(seed uint64, version int, steps []step, d *difference) {
	var text strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&text, "    %s\n", s)
	}
	if d.at < 0 {
		fmt.Fprintf(&text, "  then, when reading the data back: %s\n", d.command)
	}
	c.t.Errorf("replies differ (seed %d, RESP%d)\n%s  Redis  %.600s\n  VegaDB %.600s",
		seed, version, &text, d.redis, d.vega)
}

// run clears both servers, executes a sequence, and compares the replies and then the data. It
// returns the first difference, or nil.
func (c *comparison) run(version int, steps []step) *difference {
	redis := c.redis[version]
	vega := c.vega[version]
	reset := [][]string{{"DISCARD"}, {"UNWATCH"}, {"SELECT", "0"}, {"FLUSHALL"}, {"SCRIPT", "FLUSH"}, {"FUNCTION", "FLUSH"}}
	redis.Pipeline(reset)
	vega.Pipeline(reset)
	if c.listeners != nil {
		return c.compareEvents(redis, vega, steps)
	}
	if d := c.compare(redis, vega, steps, same); d != nil {
		// A connection on which a reply went missing cannot be reused.
		if d.redis.kind == lost || d.vega.kind == lost {
			c.connect(version)
		}
		return d
	}
	// The replies match. Leave any open transaction, and compare the data in database 0.
	end := [][]string{{"DISCARD"}, {"SELECT", "0"}}
	redis.Pipeline(end)
	vega.Pipeline(end)
	d := c.compare(redis, vega, c.dump(redis), func(s step, want, got reply) bool { return same(s, want, got) || c.allows(s, want, got) })
	if d != nil {
		d.at = -1
	}
	return d
}

// compare sends steps to both servers and returns the first difference between their replies, or
// nil.
func (c *comparison) compare(redis, vega *resptest.Client, steps []step, same func(s step, redis, vega reply) bool) *difference {
	commands := make([][]string, len(steps))
	for i, s := range steps {
		commands[i] = s.words()
	}
	wants := redis.Pipeline(commands)
	gots := vega.Pipeline(commands)
	var queued []step // commands queued in the current transaction
	for i, s := range steps {
		want, _ := parse(wants[i])
		got, _ := parse(gots[i])
		if want.text == "QUEUED" && got.text == "QUEUED" {
			queued = append(queued, s)
			continue
		}
		isExec := want.kind == '*' && strings.EqualFold(s.args[0], "EXEC")
		// Compare each element of the EXEC reply in the mode of the command that produced it.
		if isExec && len(want.items) == len(queued) && len(got.items) == len(queued) {
			for j, q := range queued {
				if !same(q, want.items[j], got.items[j]) {
					return &difference{i, step{append([]string{"EXEC"}, q.wrapper...), q.args, q.mode},
						want.items[j], got.items[j]}
				}
			}
		} else if !same(s, want, got) {
			return &difference{i, s, want, got}
		}
		if isExec || got.text == "OK" { // OK covers DISCARD
			queued = nil
		}
	}
	return nil
}

// allows reports whether testdata/differences.txt lists this pair of replies as a known difference.
func (c *comparison) allows(s step, redis, vega reply) bool {
	return slices.ContainsFunc(c.allowed, func(a allowance) bool {
		return a.command.MatchString(s.String()) && a.redis.MatchString(redis.String()) && a.vega.MatchString(vega.String())
	})
}

// dump returns the commands needed to read back all the data in Redis.
func (c *comparison) dump(redis *resptest.Client) []step {
	all, _ := parse(redis.Do("KEYS", "*"))
	steps := []step{{args: []string{"KEYS", "*"}, mode: "unordered"}}
	for _, item := range all.items {
		key := item.text
		steps = append(steps, step{args: []string{"TYPE", key}}, step{args: []string{"PEXPIRETIME", key}, mode: "time"})
		if !slices.Contains(c.missing["VegaDB"], "OBJECT|ENCODING") {
			steps = append(steps, step{args: []string{"OBJECT", "ENCODING", key}})
		}
		kind, _ := parse(redis.Do("TYPE", key))
		steps = append(steps, map[string]step{
			"string": {args: []string{"GET", key}},
			"list":   {args: []string{"LRANGE", key, "0", "-1"}},
			"hash":   {args: []string{"HGETALL", key}, mode: "pairs"},
			"set":    {args: []string{"SMEMBERS", key}, mode: "unordered"},
			"zset":   {args: []string{"ZRANGE", key, "0", "-1", "WITHSCORES"}},
			"stream": {args: []string{"XINFO", "STREAM", key, "FULL"}, mode: "idle"},
		}[kind.text])
	}
	return steps
}

// shrink minimizes a failing sequence. It removes steps, and then individual arguments, as long as
// fails still returns true.
func shrink(steps []step, fails func([]step) bool) []step {
	for size := len(steps) / 2; size > 0; size /= 2 {
		for i := 0; i+size <= len(steps); {
			if shorter := slices.Delete(slices.Clone(steps), i, i+size); fails(shorter) {
				steps = shorter
			} else {
				i += size
			}
		}
	}
	for i := range steps {
		for j := len(steps[i].args) - 1; j > 0 && steps[i].mode != "fixed"; j-- {
			shorter := slices.Clone(steps)
			shorter[i].args = slices.Delete(slices.Clone(steps[i].args), j, j+1)
			if fails(shorter) {
				steps = shorter
			}
		}
	}
	return steps
}
