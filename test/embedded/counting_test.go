//go:build integration || long

package embedded

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/server/console"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file tests that the statistics count each event once, however a command reaches the node
// that executes it.

// onEachDeployment runs test on a standalone node, and on a cluster with a router. It passes the
// addresses at which clients can connect.
func onEachDeployment(t *testing.T, adjust func(c *vegadb.Config), test func(m *machines, addresses []string)) {
	for _, standalone := range []bool{true, false} {
		t.Run(fmt.Sprint("standalone=", standalone), func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				m.adjust = func(i int, c *vegadb.Config) {
					c.AdminAddr = hostOf(i) + ":8343"
					if standalone {
						c.Join = ""
						c.PeerAddr = vegadb.DefaultConfig().PeerAddr
					}
					adjust(c)
				}
				if standalone {
					if err := m.launch(0); err != nil {
						t.Fatal(err)
					}
					m.awaitReady(0)
					test(m, []string{addrOf(0)})
					return
				}
				m.form()
				m.startRouter()
				test(m, []string{addrOf(0), addrOf(1), addrOf(2), routerAddr})
			})
		})
	}
}

// readConsole decodes the first node's response for one of the console's paths.
func (m *machines) readConsole(path string, into any) {
	m.t.Helper()
	browser := http.Client{Transport: &http.Transport{DialContext: bubble.Dialer(m.t), DisableKeepAlives: true}}
	response, err := browser.Get("http://" + hostOf(0) + ":8343" + path)
	if err != nil {
		m.t.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(into); err != nil {
		m.t.Fatalf("%s returned %s: %v", path, response.Status, err)
	}
}

// hotKeys returns the console's hot keys, added up over the nodes.
func (m *machines) hotKeys() map[string]console.HotKey {
	m.t.Helper()
	var reports map[string]console.Report
	m.readConsole("/console/activity", &reports)
	all := map[string]console.HotKey{}
	for _, report := range reports {
		for _, k := range report.Hot {
			k.Reads += all[k.Name].Reads
			k.Writes += all[k.Name].Writes
			all[k.Name] = k
		}
	}
	return all
}

func TestHotKeys_CountEachCommandOnceOnEveryRoute(t *testing.T) {
	const uses = 1600
	// Each kind of request uses the keys of its name once. A key that begins with "r" is read, and
	// the others are written. The scripts do not declare all of their keys.
	kinds := []string{
		"GET r-plain", "INCR w-plain", "MULTI\nINCR w-exec\nGET r-exec\nEXEC",
		"SUNIONSTORE w-union r-union",
		`EVAL "redis.call('GET', KEYS[1]) redis.call('INCR', 'w-script')" 1 r-script`,
		"MULTI\nINCR w-job\nEVAL \"redis.call('GET', 'r-job')\" 0\nEXEC",
	}
	onEachDeployment(t, func(*vegadb.Config) {}, func(m *machines, addresses []string) {
		t := m.t
		random := rand.New(rand.NewPCG(1, 2))
		// The first and the last address are a node and, in a cluster, the router.
		for _, address := range []string{addresses[0], addresses[len(addresses)-1]} {
			var requests []string
			for i := range uses * len(kinds) {
				requests = append(requests, kinds[i%len(kinds)])
			}
			random.Shuffle(len(requests), func(i, j int) { requests[i], requests[j] = requests[j], requests[i] })
			c := resptest.Dial(t, address)
			db, err := client.Open(t.Context(), client.Options{Addresses: []string{address}, Dial: bubble.Dialer(t)})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()

			time.Sleep(25 * time.Second) // the earlier samples expire
			m.hotKeys()
			began := time.Now()
			for len(requests) > 0 {
				n := min(1+random.IntN(400), len(requests))
				c.DoAll(strings.Split(strings.Join(requests[:n], "\n"), "\n")...)
				requests = requests[n:]
			}
			for range uses / 40 {
				keys := strings.Fields(strings.Repeat("r-native ", 40))
				if _, err := db.GetBatch(t.Context(), keys); err != nil {
					t.Fatal(err)
				}
			}
			seconds := max(time.Since(began).Seconds(), 1)
			hot := m.hotKeys()
			for _, key := range strings.Fields("r-plain w-plain r-exec w-exec r-union w-union r-script w-script r-job w-job r-native") {
				right, wrong := hot[key].Reads, hot[key].Writes
				if key[0] == 'w' {
					right, wrong = wrong, right
				}
				// The standard deviation is 10%, or 14% for a command with two keys.
				if share := right * seconds / uses; share < 0.35 || share > 1.75 || wrong != 0 {
					t.Errorf("through %s, %s has %.0f reads and %.0f writes in %.1f s, want about %d of one kind",
						address, key, hot[key].Reads*seconds, hot[key].Writes*seconds, seconds, uses)
				}
			}
		}
	})
}

// A pop that follows a push is retried internally until the blocked client has received its element.
func TestLatestErrors_OmitRequestsThatAreRetried(t *testing.T) {
	onEachDeployment(t, func(*vegadb.Config) {}, func(m *machines, addresses []string) {
		for _, consumer := range addresses {
			for _, producer := range addresses {
				var blocked sync.WaitGroup
				blocked.Go(func() { m.want(consumer, "BLPOP|jobs|0", "*2") })
				time.Sleep(time.Second)
				resptest.Dial(m.t, producer).DoAll("RPUSH jobs 1", "LPOP jobs")
				blocked.Wait()
			}
		}
		m.want(addresses[0], "INCRBY|count|x", "-ERR")
		var live console.Live
		m.readConsole("/console/live", &live)
		var listed []string
		for _, report := range live.Reports {
			for _, e := range report.Errors {
				listed = append(listed, e.Text)
			}
		}
		if len(listed) != 1 || !strings.HasPrefix(listed[0], "ERR") {
			m.t.Errorf("the latest errors are %q, want only the one that a client has received", listed)
		}
	})
}

// wantCountedOnce sends each request to each address, alone and in a pipeline. The lines of a request
// are its commands. It returns the number of combinations that had fewer rejections than requests,
// and the number that had at least as many.
func (m *machines) wantCountedOnce(addresses []string, requests ...string) (accepted, failed int) {
	counted := func() (sum int) {
		for _, n := range m.nodes {
			if n != nil {
				sum += int(n.Facts().Memory.RejectedWrites)
			}
		}
		return sum
	}
	for _, address := range addresses {
		c := resptest.Dial(m.t, address)
		for _, request := range requests {
			for _, repeats := range []int{1, 20} {
				before := counted()
				replies := c.DoAll(strings.Split(strings.Repeat("\n"+request, repeats)[1:], "\n")...)
				rejected := strings.Count(replies, "OOM ")
				if got := counted() - before; got != rejected {
					m.t.Errorf("through %s, %d times %q: %d writes were rejected, and %d were counted: %.200q",
						address, repeats, request, rejected, got, replies)
				}
				if rejected < repeats {
					accepted++
				} else {
					failed++
				}
			}
		}
	}
	return accepted, failed
}

// smallWrites returns requests for wantCountedOnce that take different paths through the engine.
func smallWrites() []string {
	return []string{
		"SET k v", "MSET a 1 b 2 c 3", "MULTI\nSET k v\nEXEC", "GET k\nSET k v\nLPUSH l v",
		`EVAL "return redis.call('SET', KEYS[1], 1)" 1 k`,
		`EVAL "redis.call('GET', 'a') redis.call('GET', 'b') return redis.call('SET', 'c', 1)" 0`,
		"EVAL \"return redis.call('DEL', KEYS[1])\" 1 k\nINCR k",
	}
}

func TestRejectedWrites_AreCountedOnceOnEveryRoute(t *testing.T) {
	adjust := func(c *vegadb.Config) {
		c.MemoryLimit = 2 << 20
		c.MaxValueBytes = 4 << 20
	}
	onEachDeployment(t, adjust, func(m *machines, addresses []string) {
		// These writes are too large, although the memory is not full yet.
		large, _ := m.wantCountedOnce(addresses, "SETRANGE big 3000000 x", "SET k v\nSETRANGE big 3000000 x\nDEL k",
			"MULTI\nSETRANGE big 3000000 x\nEXEC", "MULTI\nSET a 1\nSET b 1\nSETRANGE big 3000000 x\nEXEC",
			`EVAL "return redis.call('SETRANGE', KEYS[1], 3000000, 'x')" 1 big`)
		m.overfill()
		if small, _ := m.wantCountedOnce(addresses, smallWrites()...); large+small > 0 {
			m.t.Errorf("%d large and %d small requests were accepted, want none", large, small)
		}
	})
}

func TestRejectedWrites_AreCountedOnceIfOnlyAFollowerIsFull(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(i int, c *vegadb.Config) {
			if i == 2 {
				c.MemoryLimit = 2 << 20
			}
		}
		m.form()
		m.startRouter()
		m.overfill()
		addresses := []string{addrOf(0), addrOf(1), addrOf(2), routerAddr}
		if _, failed := m.wantCountedOnce(addresses, smallWrites()...); failed == 0 {
			t.Error("the full follower did not cause any request to be rejected")
		}
	})
}

func TestErrorStats_CountErrorsInTransactionsOnceOnEveryRoute(t *testing.T) {
	onEachDeployment(t, func(*vegadb.Config) {}, func(m *machines, addresses []string) {
		for _, address := range addresses {
			resptest.Dial(m.t, address).DoAll("SET k text", "LPUSH k v", "MULTI", "LPUSH k v", "GET k", "EXEC")
		}
		counted := 0
		for i, n := range m.nodes {
			if n != nil {
				_, rest, _ := strings.Cut(resptest.Dial(m.t, addrOf(i)).Do("INFO errorstats"), "WRONGTYPE:count=")
				count := 0
				fmt.Sscan(rest, &count) // the line is missing if the count is 0
				counted += count
			}
		}
		if want := 2 * len(addresses); counted != want {
			m.t.Errorf("the nodes counted %d WRONGTYPE errors, want %d", counted, want)
		}
	})
}

// A subscriber stops reading. CLIENT LIST must show its backlog, and the log must say who it was
// when it is disconnected.
func TestStuckSubscriber_IsVisibleAndNamed(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		count := m.logToFile(func(int, *vegadb.Config) {})
		m.form()
		resptest.Dial(t, addrOf(0)).DoAll("CLIENT SETNAME stuck", "SUBSCRIBE news")
		c := resptest.Dial(t, addrOf(0))
		publish := func(megabytes int) {
			for range 2 * megabytes {
				c.Do([]string{"PUBLISH", "news", strings.Repeat("x", 500_000)})
			}
			time.Sleep(time.Second)
		}
		publish(20)
		line := c.Do("CLIENT LIST TYPE pubsub")
		_, rest, _ := strings.Cut(line, "omem=")
		var backlog int
		if _, err := fmt.Sscan(rest, &backlog); err != nil || backlog < 12e6 || backlog > 21e6 {
			t.Errorf("CLIENT LIST = %q, want an omem of 20 MB, less the sockets' buffers", line)
		}
		publish(25)
		if lines := count("name=stuck user=default reason=output_limit"); lines != 1 {
			t.Errorf("the log names the subscriber %d times, want once", lines)
		}
	})
}
