//go:build integration || long

package embedded

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/script"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
)

// This file tests the diagnostics that an on-call operator relies on: the cluster status and the
// log must explain why writes are rejected, and the list of slow requests must show each request
// once. The tests run on three simulated machines (see machines), on which the nodes 0, 1 and 2 are
// named db1, db2 and db3.
//
// m.form starts the nodes and waits for the cluster to settle. m.kill(i) crashes node i, and
// m.launch(i) restarts it with its data. m.want(address, command, prefix) sends a command whose
// arguments are separated by "|", and checks the start of its reply. m.setLink changes the latency
// between two hosts. status.Evaluate summarizes the cluster's health as an operator sees it. A
// cluster can be healthy, meaning that its replicas work, and still report a problem such as
// rejected writes.

// logToFile sends the first node's log to a file, and returns a function that counts the
// occurrences of a string in that file. It also installs adjust, which modifies the configuration
// of each node, so it must be called before the nodes start.
func (m *machines) logToFile(adjust func(i int, c *vegadb.Config)) (count func(text string) int) {
	file, err := os.Create(filepath.Join(m.t.TempDir(), "log"))
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { file.Close() })
	m.adjust = func(i int, c *vegadb.Config) {
		if i == 0 {
			c.Logger = slog.New(slog.NewTextHandler(file, nil))
		}
		adjust(i, c)
	}
	return func(text string) int {
		log, _ := os.ReadFile(file.Name())
		return strings.Count(string(log), text)
	}
}

// overfill tries to write 6 MB, which exceeds every memory limit in this file. It ignores rejected
// writes.
func (m *machines) overfill() {
	c := resptest.Dial(m.t, addrOf(0))
	for i := range 60 {
		c.Do([]string{"SET", fmt.Sprint("page:", i), strings.Repeat("x", 100_000)})
		time.Sleep(100 * time.Millisecond)
	}
}

// wantProblem waits a few seconds, and then checks that the cluster status reports a problem
// containing text. If text is empty, there must be no problem.
func (m *machines) wantProblem(text string) {
	m.t.Helper()
	time.Sleep(6 * time.Second)
	h := status.Evaluate(m.status(0))
	if h.Verdict != status.Healthy || h.Passes() != (text == "") || !strings.Contains(h.Line(), text) {
		m.t.Fatalf("the status is %q, want healthy with the problem %q", h.Line(), text)
	}
}

func TestRejectedWrites_AppearInTheStatusAndOnceInTheLog(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				count := m.logToFile(func(_ int, c *vegadb.Config) {
					c.MemoryLimit = 2 << 20
					if nodes == 1 {
						c.Join = ""
						c.PeerAddr = vegadb.DefaultConfig().PeerAddr
					}
				})
				if nodes > 1 {
					m.form()
				} else if err := m.launch(0); err != nil {
					t.Fatal(err)
				}
				m.awaitReady(0)
				m.overfill()
				m.wantProblem("node db1 rejects writes because its memory is full")
				m.awaitReady(0)
				// No key has an expiry, so volatile-lru cannot help, and the status must explain
				// that. allkeys-lru resolves the problem.
				m.want(addrOf(0), "CONFIG|SET|eviction|volatile-lru", "+OK")
				m.wantProblem("only evicts keys that have an expiry")
				m.want(addrOf(0), "CONFIG|SET|eviction|allkeys-lru", "+OK")
				m.overfill()
				m.wantProblem("")

				// A short pause is not reported. A long one is, but only until it expires.
				m.want(addrOf(0), "CLIENT|PAUSE|1500|WRITE", "+OK")
				m.wantProblem("")
				m.want(addrOf(0), "CLIENT|PAUSE|7000|WRITE", "+OK")
				m.wantProblem("CLIENT PAUSE is in effect")
				m.wantProblem("")
				for _, code := range []health.Code{health.MemoryFull, health.WritesPaused} {
					starts := count(`fails" check=` + string(code))
					if ends := count(`finding has ended" check=` + string(code)); starts != 1 || ends != 1 {
						t.Errorf("the log has %d start and %d end messages for %s, want one of each", starts, ends, code)
					}
				}
			})
		})
	}
}

func TestRejectedWrites_AdviceDoesNotBlameASmallIndex(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(_ int, c *vegadb.Config) { c.MemoryLimit = 4 << 20 }
		m.form()
		resptest.Dial(t, addrOf(0)).DoAll("FT.CREATE small SCHEMA title TEXT", "HSET book title Emma")
		m.overfill()
		m.wantProblem("raise memory-limit, set an eviction policy if this is a cache, or delete keys ('vega-client memory'")
	})
}

// Only db3 has a memory limit. The status and the log of db1 must name db3 as the cause of the
// rejected writes.
func TestRejectedWrites_OtherNodesCanBeTheCause(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		count := m.logToFile(func(i int, c *vegadb.Config) {
			if i == 2 {
				c.MemoryLimit = 2 << 20
			}
		})
		m.form()
		m.overfill()
		m.wantProblem("writes: node db3 rejects writes because its memory is full")
		if lines := count("node db3 is out of memory"); lines != 1 {
			t.Errorf("the log of db1 names the full node %d times, want once", lines)
		}

		m.kill(2) // as during an upgrade
		if err := m.launch(2); err != nil {
			t.Fatal(err)
		}
		m.awaitReady(2)
		m.wantProblem("node db3")

		m.kill(1)
		m.kill(2)
		time.Sleep(20 * time.Second)
		if count("check="+string(health.NoQuorum)) == 0 {
			t.Error("the log does not report the loss of the majority")
		}
	})
}

// Latency between the nodes makes every write slow. Each node receives one SET and one EVAL, so the
// cluster-wide list must contain three of each, even though some were forwarded. It must not reveal
// the value "secret".
func TestSlowRequests_FromAllNodesAppearOnceWithTheirAttempts(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		db, err := client.Open(t.Context(), client.Options{Addresses: []string{addrOf(0)}, Dial: bubble.Dialer(t)})
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		collect := func() (all wire.SlowRequests) {
			body, err := db.Admin(t.Context(), []byte(`{"op":"slow"}`))
			if err != nil || json.Unmarshal(body, &all) != nil || strings.Contains(string(body), "secret") {
				t.Fatalf("the slow requests are %s, %v; want JSON without values", body, err)
			}
			return all
		}
		for i := range m.nodes {
			m.setLink(hostOf(i), hostOf((i+1)%3), simnet.Path{Latency: 60 * time.Millisecond})
		}
		const source = "return redis.call('SET', KEYS[1], 'secret')"
		for i := range m.nodes {
			m.want(addrOf(i), "EVAL|"+source+"|1|k", "+OK")
			m.want(addrOf(i), "SET|k|secret", "+OK")
		}

		got := map[string]int{}
		for _, r := range collect().Requests {
			// Waiting is in seconds. Each write needs at least one round trip of 120 ms.
			if len(r.Keys) != 1 || r.Attempts != 1 || *r.Waiting < 0.1 {
				t.Fatalf("slow request = %+v, want one key, one attempt and a long wait", r)
			}
			got[fmt.Sprint(r.Command, r.Scripts, r.Keys[0].Name)]++
		}
		if want := map[string]int{"set[]k": 3, "eval[" + script.Digest(source) + "]k": 3}; !maps.Equal(got, want) {
			t.Errorf("the slow requests are %v, want %v", got, want)
		}
		m.kill(2)
		time.Sleep(10 * time.Second)
		// The report must name the node that could not be queried.
		if missing := collect().Missing; len(missing) != 1 || missing["db3"] == "" {
			t.Errorf("the missing nodes are %v, want db3", missing)
		}
	})
}

func TestSlowRequests_ADelayedPipelineAppearsOnce(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		for i := range m.nodes {
			m.setLink(hostOf(i), hostOf((i+1)%3), simnet.Path{Latency: 60 * time.Millisecond})
		}
		for i := range m.nodes {
			c := resptest.Dial(t, addrOf(i))
			c.DoAll(append(slices.Repeat([]string{"SET first 1"}, 50), "INCR last")...)
			got := resptest.Format(c.DoAll("SLOWLOG LEN", "SLOWLOG GET"))
			if !strings.HasPrefix(got, "1 ") || !strings.Contains(got, "[pipeline first last]") {
				t.Errorf("SLOWLOG GET at node %d returned %s, want one entry with the pipeline's keys", i, got)
			}
		}
	})
}
