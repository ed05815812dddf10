//go:build integration || long

package embedded

import (
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// This file measures how many network round trips each kind of operation takes, and compares the
// results with the table in docs/performance.md. On the simulated clock, only the network takes time,
// so the count is the elapsed time divided by roundTrip.

var updateRoundTrips = flag.Bool("update", false, "write the measured round trips to "+latencyPage)

const (
	latencyPage = "../../docs/performance.md"
	// roundTrip is the simulated round-trip time between two servers. There is no latency between a
	// client and a server.
	roundTrip = 16 * time.Millisecond
)

// operation corresponds to one row of the table in latencyPage, which holds the expected round-trip
// counts.
type operation struct {
	name string
	// steps are sent one at a time. The commands within a step are separated by semicolons and sent
	// as a pipeline. $a and $b are keys in the same partition, and $x and $y are in two other
	// partitions.
	steps []string
	// background is an optional step that other clients send continuously during the measurement.
	background string
}

func pipelineOf(n int, commands string) []string {
	return []string{strings.Join(slices.Repeat([]string{commands}, n), "; ")}
}

const (
	getTwo  = `EVAL_RO "return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}" 2 `
	incrTwo = `EVAL "return {redis.call('INCR', KEYS[1]), redis.call('INCR', KEYS[2])}" 2 `
)

var operations = []operation{
	{name: "`GET`", steps: []string{"GET $a"}},
	{name: "`SET`", steps: []string{"SET $a 1"}},
	{name: "a transaction that writes", steps: []string{"MULTI; INCR $a; INCR $b; EXEC"}},
	{name: "a script that writes", steps: []string{incrTwo + "$a $b"}},
	{name: "`EVAL_RO`", steps: []string{getTwo + "$a $b"}},
	{name: "`WATCH`, `GET`, and then a transaction", steps: []string{"WATCH $a", "GET $a", "MULTI; SET $a 1; EXEC"}},
	{name: "`MGET` across partitions", steps: []string{"MGET $a $x $y"}},
	{name: "the same while one of its keys is busy", steps: []string{"MGET $a $x $y"}, background: "INCR $x"},
	{name: "a read-only transaction across partitions", steps: []string{"MULTI; GET $a; GET $x; EXEC"}},
	{name: "`EVAL_RO` across partitions", steps: []string{getTwo + "$a $x"}},
	{name: "`MSET` across partitions", steps: []string{"MSET $a 1 $x 1 $y 1"}},
	{name: "a script that writes across partitions", steps: []string{incrTwo + "$a $x"}},
	{name: "`PUBLISH`", steps: []string{"PUBLISH news 1"}},
	{name: "a script that publishes",
		steps: []string{`EVAL "return redis.call('PUBLISH', 'news', redis.call('INCR', KEYS[1]))" 1 $a`}},
	{name: "a pipeline of 20 × `PUBLISH`", steps: pipelineOf(20, "PUBLISH news 1")},
	{name: "a pipeline of 10 × (`SET`, `GET`)", steps: pipelineOf(10, "SET $a 1; GET $a")},
	{name: "a pipeline of 10 × (`HSET`, `HGETALL`)", steps: pipelineOf(10, "HSET $a:hash f 1; HGETALL $a:hash")},
	{name: "a pipeline of 10 × (`GET`, `LPOP`)", steps: pipelineOf(10, "GET $a; LPOP $a:list")},
	{name: "a pipeline of 10 × (`SET`, `PUBLISH`)", steps: pipelineOf(10, "SET $a 1; PUBLISH news 1")},
	{name: "a pipeline of 10 × (`SET`, `MGET` across partitions)", steps: pipelineOf(10, "SET $b 1; MGET $a $x")},
	{name: "a pipeline of 20 × (`GET`, `PUBLISH`)", steps: pipelineOf(20, "GET $a; PUBLISH news 1")},
	{name: "a pipeline of 20 × (`SET`, a transaction with `PING`, an empty one)",
		steps: pipelineOf(20, "SET $a 1; MULTI; PING; GET $a; EXEC; MULTI; EXEC")},
	{name: "a pipeline of 20 × (`SET`, `CLIENT REPLY`)", steps: pipelineOf(20, "SET $a 1; CLIENT REPLY ON")},
	{name: "a pipeline of 20 × (`SET`, `SCRIPT LOAD`, `SCRIPT EXISTS`, `EVALSHA`) of one script", steps: pipelineOf(20,
		"SET $a 1; SCRIPT LOAD "+oneScript+"; SCRIPT EXISTS "+oneDigest+"; EVALSHA "+oneDigest+" 1 $a")},
	{name: "a pipeline of 20 × (`SET`, `EVALSHA` of an unknown script)",
		steps: pipelineOf(20, "SET $a 1; EVALSHA "+strings.Repeat("0", 40)+" 1 $a")},
	{name: "`CLIENT TRACKING`, and a pipeline of 20 × (`SET`, `CLIENT CACHING`, a transaction that reads)",
		steps: append([]string{"CLIENT TRACKING ON OPTIN"},
			pipelineOf(20, "SET $a 1; CLIENT CACHING YES; MULTI; PTTL $b; GET $b; EXEC")...)},
	{name: "a pipeline of 20 × (`GET`, `DBSIZE`, `FT.SEARCH`)",
		steps: pipelineOf(20, "GET $a; DBSIZE; FT.SEARCH idx *")},
	{name: "one page of `SCAN`", steps: []string{"SCAN 0 COUNT 1"}},
	{name: "a `SCAN` through all 12 partitions", steps: []string{"SCAN 0 COUNT 1000"}},
	{name: "`INFO`", steps: []string{"INFO"}},
}

// zonedCluster is a cluster with 12 partitions, whose nodes and router are one roundTrip apart, as
// if they were in different availability zones.
type zonedCluster struct {
	*machines
	// servers holds the addresses of partition 0's leader, another node, and the router.
	servers [3]string
	// keys expands $a, $b, $x and $y in a step.
	keys *strings.Replacer
}

func newZonedCluster(m *machines) *zonedCluster {
	adjust := m.adjust
	m.adjust = func(i int, c *vegadb.Config) {
		c.Partitions = spreadPartitions
		c.Fsync = "never"
		if adjust != nil {
			adjust(i, c)
		}
	}
	m.form()
	m.startRouter()
	m.network.SetDefault(simnet.Path{Latency: roundTrip / 2})
	for _, server := range []string{hostOf(0), hostOf(1), hostOf(2), routerHost} {
		// Remove the latency between the clients' host and each server.
		m.setLink("10.0.1.1", server, simnet.Path{})
	}
	// Convert the leader's name, "db1" to "db3", to its index.
	leader := int(m.leaders(0)[0][len("db")] - '1')
	tag := func(partition int) string { return "{" + keyInPartition("t", partition) + "}" }
	z := &zonedCluster{machines: m, servers: [3]string{addrOf(leader), addrOf((leader + 1) % 3), routerAddr}}
	z.keys = strings.NewReplacer("$a", tag(0)+"a", "$b", tag(0)+"b", "$x", tag(1)+"x", "$y", tag(2)+"y")
	// Create some keys, because a SCAN page stops early only if it finds keys.
	for range 20 {
		z.send(resptest.Dial(m.t, z.servers[0]), fmt.Sprintf("MSET $a 1 $b 1 $x 1 $y 1 $a%d 1", time.Now().UnixNano()))
	}
	resptest.Dial(m.t, z.servers[0], createIndex)
	return z
}

// send executes one step of an operation.
func (z *zonedCluster) send(c *resptest.Client, step string) {
	commands := strings.Split(z.keys.Replace(step), "; ")
	c.SendAll(commands...)
	for _, reply := range c.ReceiveN(len(commands)) {
		// Any matches every reply except an error. One operation provokes NOSCRIPT on purpose.
		if !resptest.Match(reply, resptest.Any) && !strings.HasPrefix(reply, "-NOSCRIPT") {
			z.t.Errorf("%s returned %q, want no error", step, reply)
		}
	}
}

// repeat executes step several times per round trip until stop is called. stop returns the longest
// time that the step took.
func (z *zonedCluster) repeat(step string) (stop func() time.Duration) {
	var clients sync.WaitGroup
	// Four clients start a quarter of a round trip apart. Each records its slowest step.
	var longest [4]time.Duration
	done := make(chan struct{})
	for i := range longest {
		c := resptest.Dial(z.t, z.servers[0])
		time.Sleep(roundTrip / time.Duration(len(longest)))
		clients.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				began := time.Now()
				z.send(c, step)
				longest[i] = max(longest[i], time.Since(began))
			}
		})
	}
	return func() time.Duration {
		close(done)
		clients.Wait()
		return slices.Max(longest[:])
	}
}

func toRoundTrips(d time.Duration) int { return int(math.Round(float64(d) / float64(roundTrip))) }

// measure returns the number of round trips that an operation takes on a server. It uses the
// median of several runs. The first run may have to open connections, others may be delayed by
// background work, and a few are faster because two requests happen to share a message.
func (z *zonedCluster) measure(server string, steps []string) int {
	c := resptest.Dial(z.t, server)
	defer c.Close()
	var durations [9]time.Duration
	for i := range durations {
		time.Sleep(4 * roundTrip) // let the previous run release its locks
		began := time.Now()
		for _, step := range steps {
			z.send(c, step)
		}
		durations[i] = time.Since(began)
	}
	slices.Sort(durations[:])
	return toRoundTrips(durations[len(durations)/2])
}

// This test checks the round-trip table in docs/performance.md against measurements. After an
// intentional change, run it with -update and review the diff of the page.
func TestRoundTrips_AreAsDocumented(t *testing.T) {
	page, err := os.ReadFile(latencyPage)
	if err != nil {
		t.Fatal(err)
	}
	const header = "| operation | at the leader | at a follower | at a router |\n| --- | --: | --: | --: |\n"
	before, rest, found := strings.Cut(string(page), header)
	documented, after, _ := strings.Cut(rest, "\n\n")
	if !found {
		t.Fatalf("%s has no table with the header %q", latencyPage, header)
	}
	onMachines(t, func(t *testing.T, m *machines) {
		z := newZonedCluster(m)
		var rows []string
		for _, op := range operations {
			stop := func() time.Duration { return 0 }
			if op.background != "" {
				stop = z.repeat(op.background)
			}
			row := "| " + op.name + " |"
			for _, server := range z.servers {
				row += fmt.Sprintf(" %d |", z.measure(server, op.steps))
			}
			stop()
			rows = append(rows, row)
		}
		measured := strings.Join(rows, "\n")
		if *updateRoundTrips {
			if err := os.WriteFile(latencyPage, []byte(before+header+measured+"\n\n"+after), 0o644); err != nil {
				t.Fatal(err)
			}
		} else if measured != documented {
			changed := slices.DeleteFunc(rows, func(row string) bool { return strings.Contains(documented, row) })
			t.Errorf("%s differs from the measurement; use -update if that is intended. The new rows are:\n%s",
				latencyPage, strings.Join(changed, "\n"))
		}
	})
}
