//go:build redis

package differential

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// This file compares keyspace notifications. It runs generated command sequences on VegaDB and on a
// real Redis server, and checks that each command emits the same events on both.
//
// readGrammar loads a grammar of Redis commands, and g.sequence(seed, section) generates a
// reproducible list of random commands from it. The flags -seed, -sequences and -section set
// firstSeed, sequences and only. A comparison, created by compareWith, pairs a VegaDB server with a
// new Redis server. Its examine method runs a sequence on both, and reports the shortest sequence
// that reproduces any difference. When its listeners are set, it looks for differences with
// compareEvents.

// asJob is a script that executes the command in ARGV. The server runs simple scripts in place,
// directly on the stored data. The call to RANDOMKEY rules that out, so this script runs as a job:
// it works on copies of the data, and its writes are committed afterwards. Both paths must emit the
// same events.
const asJob = "redis.call('RANDOMKEY') return redis.pcall(unpack(ARGV))"

// fillLarge is a script that stores a value of each type that is large enough to be represented as
// a tree or a long blob.
const fillLarge = `for i = 1, 130 do
	redis.call('HSET', 'h1', i, i) redis.call('RPUSH', 'l1', i) redis.call('SADD', 'e1', i) redis.call('ZADD', 'z1', i, i)
end redis.call('SETRANGE', 's1', 40000, 'x')`

// The generated sequences contain plain commands, transactions, and scripts that a standalone node
// runs in place. To cover the other execution paths, some sequences start with large values and
// some run as jobs. The first seed determines which node of the cluster the client connects to.
func TestEvents_MatchRedisOnEveryPath(t *testing.T) {
	first := cmp.Or(*firstSeed, uint64(time.Now().UnixMilli()))
	g := readGrammar(t)
	onePartition := func(c *vegadb.Config) { c.Partitions = 1 }
	addresses := []string{
		vegadbtest.Start(t, onePartition).Addr(),
		vegadbtest.StartCluster(t, 3, onePartition).Addrs()[first%3],
	}
	var comparisons []*comparison
	for _, address := range addresses {
		c := compareWith(t, address)
		for _, address := range c.addresses {
			// The flags select events on the keyspace channels (K): all ordinary classes (A), and
			// the optional ones, such as new keys (n), overwritten keys (o) and type changes (c).
			listener := resptest.Dial(t, address, "CONFIG SET notify-keyspace-events AKSnoc", "PSUBSCRIBE __*key*")
			c.listeners = append(c.listeners, listener)
		}
		comparisons = append(comparisons, c)
	}
	comparisons[0].skipUnknown(g)
	for seed := first; seed < first+uint64(*sequences); seed++ {
		steps := g.sequence(seed, *only)
		for i := range steps {
			// One sequence in five runs as jobs, and two in seven start with large values.
			if seed%5 == 0 && steps[i].mode != "fixed" {
				steps[i].wrapper = []string{"EVAL", asJob, "0"}
			}
		}
		if seed%7 < 2 {
			steps = slices.Insert(steps, 0, step{args: []string{"EVAL", fillLarge, "0"}, mode: "fixed"})
		}
		c := comparisons[seed/2%2] // the lowest bit selects the RESP version
		c.seen = comparisons[0].seen
		c.examine(seed, steps)
	}
}

// compareEvents executes a sequence and returns the first step whose keyspace events differ. After
// each step it writes a marker key, whose event separates the events of one step from the next.
func (c *comparison) compareEvents(redis, vega *resptest.Client, steps []step) *difference {
	var marked []step
	for i, s := range steps {
		marked = append(marked, s, step{args: []string{"SET", "marker:" + strconv.Itoa(i), ""}})
	}
	limit := len(steps)
	// Once the replies differ, the data may differ too, so later events cannot be compared.
	if d := c.compare(redis, vega, marked, same); d != nil {
		// d.at indexes marked, which holds two commands for each step.
		limit = d.at / 2
		// The difference may have affected a whole transaction.
		for i := range limit {
			if steps[i].args[0] == "MULTI" {
				limit = min(limit, i)
			}
		}
	}
	want := receiveEvents(redis, c.listeners[0], len(steps))
	got := receiveEvents(vega, c.listeners[1], len(steps))
	for i := range limit {
		if !equal("", want[i], got[i]) {
			return &difference{i, steps[i], want[i], got[i]}
		}
	}
	return nil
}

// receiveEvents returns the events of each step, formatted as a reply such as +events[rpush 0:l1,
// del 0:l2].
func receiveEvents(client, listener *resptest.Client, steps int) []reply {
	client.Pipeline([][]string{{"DISCARD"}, {"SET", "marker:end", ""}})
	replies := make([]reply, steps)
	var events []string
	for {
		message := resptest.Strings(listener.Receive())
		// message[2] is a channel such as "__keyspace@0__:l1", and message[3] is the event. The
		// final marker is the only one without a number.
		_, key, _ := strings.Cut(message[2], "@")
		_, number, isMarker := strings.Cut(key, "marker:") // in any database
		switch i, err := strconv.Atoi(number); {
		case !isMarker:
			events = append(events, message[3]+" "+strings.Replace(key, "__", "", 1))
		// Ignore a marker's other events, such as "new".
		case message[3] != "set":
		// This is marker:end, so all events have arrived.
		case err != nil:
			return replies
		default:
			replies[i] = reply{kind: '+', text: fmt.Sprintf("events[%s]", strings.Join(events, ", "))}
			events = nil
		}
	}
}
