//go:build integration || long

package embedded

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests reads whose keys span several partitions. Such a read fetches the keys and then
// confirms that they have not changed, so it does not normally reserve (lock) them. The tests check
// that it returns a consistent snapshot, and count the network round trips that it and concurrent
// writes need.
//
// A zonedCluster is three nodes and a router (a server that only forwards requests) on a simulated
// network, where any two servers are one roundTrip apart. z.servers lists the leader of partition
// 0, another node, and the router. z.measure returns the number of round trips that a command takes
// at a server. z.repeat sends a command in the background until it is stopped, and then reports its
// slowest run. In commands, $a and $b are keys in partition 0, $x is in partition 1, and $y is in
// partition 2.

// inEachPlacement runs test in three configurations: with all leaders on one node, with leaders
// spread across the nodes, and with two replicas per partition, so that no node holds every
// partition.
func inEachPlacement(t *testing.T, test func(t *testing.T, z *zonedCluster)) {
	t.Parallel()
	for _, placement := range []struct {
		leaders  string
		replicas int
	}{{"auto", 3}, {"spread", 3}, {"auto", 2}} {
		t.Run(fmt.Sprint("leaders ", placement.leaders, ", replicas ", placement.replicas), func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.adjust = func(_ int, c *vegadb.Config) { c.Replicas = placement.replicas }
				z := newZonedCluster(m)
				m.placeLeaders(placement.leaders)
				test(t, z)
			})
		})
	}
}

// admin sends an administrative request, given as JSON, to the first node.
func (m *machines) admin(request string) {
	db := inprocess.Open(m.t, client.Options{Addresses: []string{addrOf(0)}})
	if reply, err := db.Admin(m.t.Context(), []byte(request)); err != nil {
		m.t.Errorf("%s returned %s, %v; want success", request, reply, err)
	}
}

// placeLeaders changes the leaders setting and waits until the leaders have moved.
func (m *machines) placeLeaders(value string) {
	m.admin(`{"op":"settings","key":"leaders","value":"` + value + `"}`)
	for i := range m.nodes {
		suite.EventuallySucceeds(m.t, func() error { return status.Converged(m.status(i)) })
	}
}

func TestReadAcross_NeitherRetriesNorBlocksWritersOfOneBusyPartition(t *testing.T) {
	const getUndeclared = `EVAL_RO "return {redis.call('GET', KEYS[1]), redis.call('GET', ARGV[1])}" 1 $a $x`
	inEachPlacement(t, func(t *testing.T, z *zonedCluster) {
		// Each row maps a write, which runs in a loop, to the reads that are measured against it.
		for write, reads := range map[string][]string{
			"INCR $x":                    {"MGET $a $x $y $y:absent", "MULTI; GET $a; GET $x; EXEC", getUndeclared},
			"SET $x 1 EX 100":            {"EXISTS $a $x"},
			"MSET $x 1 $x:2 1":           {"MGET $a $y $x $x:2 $x:absent"},
			"SADD $x:set 1; SPOP $x:set": {"SUNION $a:set $x:set"},
		} {
			stop := z.repeat(write)
			for _, read := range reads {
				for _, server := range z.servers {
					// The limit allows for two attempts. Each attempt needs at most one round trip
					// to fetch the keys and three to confirm them, and a router adds one more.
					if got := z.measure(server, []string{read}); got > 9 {
						t.Errorf("%s at %s took %d round trips during concurrent %s, want at most 9 (two attempts)",
							read, server, got, write)
					}
				}
			}
			if got := toRoundTrips(stop()); got > 2 {
				t.Errorf("%s took %d round trips with concurrent readers, want at most 2", write, got)
			}
		}
	})
}

// An MGET reads a key in each of the 12 partitions. The node that executes it may send each of the
// two other nodes a message to fetch keys, one to confirm them, and one for its read round.
func TestReadAcross_SendsOneMessagePerNodeAndStep(t *testing.T) {
	mget := "MGET"
	for partition := range spreadPartitions {
		mget += " " + keyInPartition("k", partition)
	}
	inEachPlacement(t, func(t *testing.T, z *zonedCluster) {
		for i, node := range z.nodes {
			sentFrames := func() (n uint64) {
				for _, peer := range node.Facts().Cluster.Peers {
					n += peer.SentFrames
				}
				return n
			}
			c := resptest.Dial(t, addrOf(i))
			// Use the lowest count, because heartbeats are sent during some of the runs.
			var counts [20]uint64
			for run := range counts {
				before := sentFrames()
				z.send(c, mget)
				counts[run] = sentFrames() - before
			}
			if got := slices.Min(counts[:]); got > 6 {
				t.Errorf("node %d sent %d frames for an MGET, want at most 6", i, got)
			}
		}
	})
}

func TestReadAcross_NeedsNoReservationIfOneNodeLeadsAllBusyPartitions(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) { c.ReadConsistency = "lease" }
		z := newZonedCluster(m)
		stop := z.repeat("INCR $a; INCR $x; INCR $y")
		for _, server := range z.servers {
			if got := z.measure(server, []string{"MGET $a $x $y"}); got > 3 {
				t.Errorf("MGET at %s took %d round trips, want at most 3", server, got)
			}
		}
		if got := toRoundTrips(stop()); got > 1 {
			t.Errorf("INCR took %d round trips with concurrent readers, want 1", got)
		}
	})
}

// A single client writes, so the keys pass through a known sequence of states. Each cross-partition
// read must return a state that could have been current while the read was running. The link
// latencies keep changing, so that the replicas on a node lag by different amounts.
func TestReadAcross_ReturnsAConsistentSnapshot(t *testing.T) {
	inEachPlacement(t, func(t *testing.T, z *zonedCluster) {
		rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
		keys := strings.Fields(z.keys.Replace("$a $b $x $y"))
		z.send(resptest.Dial(t, z.servers[0]), "DEL $a $b $x $y")
		values := slices.Repeat([]string{"$-1\r\n"}, len(keys))
		state := func() string { return fmt.Sprintf("*%d\r\n%s", len(keys), strings.Join(values, "")) }

		var mu sync.Mutex
		states := []string{state()} // guarded by mu; the last state may belong to an in-flight write
		acknowledged := 0           // guarded by mu; index into states
		end := time.Now().Add(suite.Size(10*time.Second, time.Minute))
		var others sync.WaitGroup
		for _, server := range []string{addrOf(0), addrOf(1), addrOf(2), routerAddr} {
			for _, read := range []string{"MGET", `EVAL_RO "return redis.call('MGET', unpack(ARGV))" 0`} {
				c := resptest.Dial(t, server)
				others.Go(func() {
					for ; time.Now().Before(end); time.Sleep(roundTrip) {
						mu.Lock()
						oldest := acknowledged
						mu.Unlock()
						got := c.Do(read + " " + strings.Join(keys, " "))
						mu.Lock()
						// The read may return any state from the last one acknowledged before it
						// began up to the latest one submitted.
						possible := states[oldest:]
						mu.Unlock()
						if !slices.Contains(possible, got) {
							t.Errorf("%s at %s returned %q, want one of %q", read, server, got, possible)
							return
						}
					}
				})
			}
		}
		others.Go(func() {
			// Split each partition once while the reads and writes are running.
			for partition := range 3 {
				time.Sleep(time.Until(end) / 4)
				z.admin(fmt.Sprintf(`{"op":"split","partition":%d}`, partition))
			}
		})

		writers := []*resptest.Client{resptest.Dial(t, addrOf(0)), resptest.Dial(t, addrOf(1)), resptest.Dial(t, addrOf(2))}
		for time.Now().Before(end) {
			// In each phase, one link is slow and one key receives most or all of the writes. near
			// is the node that receives the writes, far selects the slow link, and busy is the
			// index of that key.
			near, far, busy := rng.IntN(3), 1+rng.IntN(2), rng.IntN(len(keys))
			for i := range 3 {
				z.setLink(hostOf(i), hostOf((i+1)%3), workingLink)
			}
			z.setLink(hostOf((near+1)%3), hostOf((near+1+far)%3), simnet.Path{Latency: roundTrip})
			// otherKeys is the probability that a write goes to a random key instead of the busy
			// one, and also that an MSET includes a second key.
			otherKeys := []float64{0, 0.05, 0.2}[rng.IntN(3)]
			for range 50 {
				first, second := busy, rng.IntN(len(keys))
				if rng.Float64() < otherKeys {
					first = rng.IntN(len(keys))
				}
				value := fmt.Sprint(len(states))
				values[first] = fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
				write := "MSET " + keys[first] + " " + value
				switch {
				case rng.IntN(3) == 0:
					values[first] = "$-1\r\n"
					write = "DEL " + keys[first]
				case rng.Float64() < otherKeys:
					values[second] = values[first]
					write += " " + keys[second] + " " + value
				}
				mu.Lock()
				states = append(states, state())
				mu.Unlock()
				z.send(writers[near], write)
				mu.Lock()
				acknowledged++
				mu.Unlock()
			}
		}
		others.Wait()
	})
}
