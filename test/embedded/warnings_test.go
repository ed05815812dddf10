//go:build integration || long

package embedded

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/certs/authority"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests the health checks that warn about certificates and resources, and that a running
// node is never called down.

const (
	certificateDay  = 24 * time.Hour
	certificateLife = 825 * certificateDay // of the certificates that package authority issues
	caLife          = 3650 * certificateDay
)

// seenBy returns a function that evaluates the status of node i. The function fails the test if the
// status gives advice that would be wrong while all nodes are running.
func (m *machines) seenBy(i int) func() []health.Finding {
	return func() []health.Finding {
		h := status.Evaluate(m.status(i))
		if line := h.Line(); strings.Contains(line, "is down") || strings.Contains(line, "recover --help") {
			m.t.Fatalf("the status is %q, although all nodes are running", line)
		}
		return h.Findings
	}
}

// wantNoFindings checks that nothing is raised, even after the longest delay of the checks in this file.
func (m *machines) wantNoFindings(i int) {
	m.t.Helper()
	time.Sleep(10 * time.Second)
	if findings := m.seenBy(i)(); len(findings) > 0 {
		m.t.Errorf("a healthy server has the findings %+v", findings)
	}
}

// standAlone starts node 0 without peers.
func (m *machines) standAlone(adjust func(*vegadb.Config)) {
	m.adjust = func(_ int, c *vegadb.Config) {
		c.Join = ""
		c.PeerAddr = config.PeerAuto
		adjust(c)
	}
	if err := m.launch(0); err != nil {
		m.t.Fatal(err)
	}
	m.awaitReady(0)
}

// issueCertificates creates or renews the nodes' certificates in dir, as if it were the given time.
func issueCertificates(t *testing.T, dir string, now time.Time) {
	t.Helper()
	ca, err := authority.Open(dir, now)
	for i := 0; i < 3 && err == nil; i++ {
		err = ca.Node(hostOf(i), []string{hostOf(i)})
	}
	if err == nil {
		_, err = ca.Renew(60 * certificateDay)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func usePeerCertificates(dir string) func(int, *vegadb.Config) {
	return func(i int, c *vegadb.Config) {
		c.PeerTLSCert = filepath.Join(dir, hostOf(i), "peer.crt")
		c.PeerTLSKey = filepath.Join(dir, hostOf(i), "peer.key")
		c.PeerTLSCA = filepath.Join(dir, hostOf(i), "peers-ca.crt")
	}
}

func TestCertificates_ExpiredPeersAreNotCalledDown(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		dir := t.TempDir()
		issueCertificates(t, dir, time.Now().Add(30*time.Second-certificateLife))
		m.adjust = usePeerCertificates(dir)
		m.form()
		time.Sleep(30 * time.Second)
		if h := status.Evaluate(m.status(0)); h.Verdict != status.Degraded {
			t.Errorf("the status is %q, want degraded, so that a rolling restart waits", h.Line())
		}
		// A node that restarts now cannot reconnect, and says why.
		m.kill(2)
		if err := m.launch(2); err != nil {
			t.Fatal(err)
		}
		time.Sleep(10 * time.Second)
		if reason := m.nodes[2].State().Reason; !strings.Contains(reason, "certificate has expired") {
			t.Errorf("the restarted node is not ready because %q, want the expired certificate", reason)
		}
		m.seenBy(2)()
		healthtest.Incident(t, health.NodeUnqueryable, "certificate has expired", m.seenBy(0), func() {
			healthtest.Incident(t, health.CertificateExpired, "for peers", m.seenBy(0), func() {
				issueCertificates(t, dir, time.Now())
				time.Sleep(15 * time.Second)
			})
		})
		m.awaitReady(2)
		m.wantNoFindings(0)
	})
}

// systemd gives each node a private copy of its files when it starts. The test follows the runbook.
func TestCertificates_ExpiredPrivateCopiesAreReplacedByRestarts(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		expired, renewed := t.TempDir(), t.TempDir()
		issueCertificates(t, expired, time.Now().Add(30*time.Second-certificateLife))
		if err := os.CopyFS(renewed, os.DirFS(expired)); err != nil {
			t.Fatal(err)
		}
		m.adjust = usePeerCertificates(expired)
		m.form()
		time.Sleep(30 * time.Second)
		issueCertificates(t, renewed, time.Now())
		m.adjust = usePeerCertificates(renewed)
		for i := range m.nodes {
			m.kill(i)
			if err := m.launch(i); err != nil {
				t.Fatal(err)
			}
			time.Sleep(15 * time.Second)
			if ready := m.nodes[i].State().Ready; ready != (i > 0) {
				t.Errorf("restarted node %d: ready = %v, want it to be ready only with a majority", i, ready)
			}
			// The old nodes serve only as long as they need no new connection to each other.
			if i > 0 {
				m.want(addrOf(1), "INCR|restarts", fmt.Sprint(":", i))
			}
		}
	})
}

func TestTopology_DoesNotCallARunningNodeDown(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		dir := t.TempDir()
		issueCertificates(t, dir, time.Now())
		m.adjust = func(i int, c *vegadb.Config) {
			usePeerCertificates(dir)(i, c)
			c.RedisClusterAddr = hostOf(i) + ":8345"
		}
		m.form()
		router := m.startRouter()
		await := func(down int, flag, health string) {
			t.Helper()
			conn := resptest.Dial(t, hostOf(0)+":8345")
			suite.EventuallySucceeds(t, func() error {
				seen := router.Facts().Cluster
				replies := conn.DoAll("CLUSTER NODES", "CLUSTER SHARDS")
				isShown := strings.Contains(replies, flag+" ") && strings.Contains(replies, health)
				if seen.NodesDown != down || seen.Unreachable != 1-down || !isShown {
					return fmt.Errorf("the router sees %+v, and a node replies %q; want %d down, %s and %s",
						seen, replies, down, flag, health)
				}
				return nil
			})
			if slots := conn.Do("CLUSTER SLOTS"); strings.Contains(slots, hostOf(2)) {
				t.Errorf("CLUSTER SLOTS = %q, want it to omit db3", slots)
			}
		}
		// Only the router can know that db3 is running.
		m.setLink(hostOf(2), hostOf(0), simnet.Path{Cut: true})
		m.setLink(hostOf(2), hostOf(1), simnet.Path{Cut: true})
		await(0, ",fail", "failed")
		m.kill(2)
		m.setLink(hostOf(2), hostOf(0), workingLink)
		m.setLink(hostOf(2), hostOf(1), workingLink)
		await(1, ",fail", "failed")

		// Only the nodes can know, because db3 rejects their certificates and the router is isolated from it.
		m.setLink(routerHost, hostOf(2), simnet.Path{Cut: true})
		defer m.setLink(routerHost, hostOf(2), workingLink)
		dir = t.TempDir()
		issueCertificates(t, dir, time.Now())
		if err := m.launch(2); err != nil {
			t.Fatal(err)
		}
		await(0, ",fail?", "loading")
		m.kill(2)
		await(1, ",fail", "failed")
	})
}

func TestReadiness_ALongStartupIsReported(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.standAlone(func(*vegadb.Config) {})
		m.want(addrOf(0), "SET|a|1", "+OK")
		m.want(addrOf(0), "SAVE", "+OK")
		m.kill(0)
		release := make(chan struct{})
		alone := m.adjust
		m.adjust = func(i int, c *vegadb.Config) {
			alone(i, c)
			c.Machine.Adjust = func(o *node.Options) {
				o.FS = vfs.Inject(vfs.OS(), func(op vfs.Op) error {
					if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, ".snap") {
						<-release
					}
					return nil
				})
			}
		}
		if err := m.launch(0); err != nil {
			t.Fatal(err)
		}
		findings := func() []health.Finding { return m.nodes[0].Facts().Health.Findings }
		time.Sleep(4 * time.Minute)
		if got, state := findings(), m.nodes[0].State(); len(got) > 0 || state.Ready {
			t.Errorf("after four minutes, the state is %+v and the findings are %+v, want a silent load", state, got)
		}
		time.Sleep(time.Minute)
		healthtest.Incident(t, health.NotReady, "loading", findings, func() { close(release) })
	})
}

// The test follows the runbook: trust both CAs, switch the certificates, and drop the old CA.
func TestCertificates_ACAIsReplacedWithoutARestart(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		old, renewed, inUse := t.TempDir(), t.TempDir(), t.TempDir()
		issueCertificates(t, old, time.Now().Add(5*certificateDay-caLife))
		issueCertificates(t, old, time.Now())
		issueCertificates(t, renewed, time.Now())
		install := func(name string, from ...string) {
			var text []byte
			for _, dir := range from {
				part, err := os.ReadFile(filepath.Join(dir, name))
				if err != nil {
					t.Fatal(err)
				}
				text = append(text, part...)
			}
			path := filepath.Join(inUse, name)
			if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, text, 0o600) != nil {
				t.Fatalf("cannot write %s", path)
			}
		}
		trust := func(dirs ...string) {
			install("ca.crt", dirs...)
			for i := range m.nodes {
				install(hostOf(i)+"/peers-ca.crt", dirs...)
			}
		}
		present := func(dir string, i int) {
			for _, name := range []string{"peer.crt", "peer.key", "server.crt", "server.key"} {
				install(hostOf(i)+"/"+name, dir)
			}
		}
		trust(old)
		for i := range m.nodes {
			present(old, i)
		}
		m.adjust = func(i int, c *vegadb.Config) {
			usePeerCertificates(inUse)(i, c)
			c.TLSCert = filepath.Join(inUse, hostOf(i), "server.crt")
			c.TLSKey = filepath.Join(inUse, hostOf(i), "server.key")
		}
		m.form()
		router := m.startRouter(func(s *config.Router) { s.ClusterTLSCA = filepath.Join(inUse, "ca.crt") })
		ofRouter := func() []health.Finding { return router.Facts().Health.Findings }
		check := func() {
			time.Sleep(11 * time.Second)
			m.want(routerAddr, "SET|a|1", "+OK")
			if h := status.Evaluate(m.status(0)); h.Verdict != status.Healthy {
				t.Fatalf("the status is %q during the replacement, want healthy", h.Line())
			}
		}
		healthtest.Incident(t, health.CertificateExpiring, "CA certificate for the cluster", ofRouter, func() {
			healthtest.Incident(t, health.CertificateExpiring, "CA certificate for peers", m.seenBy(0), func() {
				trust(old, renewed)
				check()
				for i := range m.nodes {
					present(renewed, i)
					check()
				}
				trust(renewed)
				check()
			})
		})
		// The router must trust the new CA when it has to reconnect.
		for i := range m.nodes {
			m.kill(i)
		}
		m.launchAll()
		suite.Eventually(t, "the router has reconnected", func() bool {
			return resptest.Dial(t, routerAddr).Do("SET", "a", "2") == "+OK\r\n"
		})
	})
}

func TestStatus_DoesNotCallASlowOrLoadingNodeDown(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		slow := simnet.Path{Latency: 600 * time.Millisecond}
		m.setLink(hostOf(2), hostOf(0), slow)
		m.setLink(hostOf(2), hostOf(1), slow)
		healthtest.Incident(t, health.NodeUnqueryable, "did not reply", m.seenBy(0), func() {
			m.setLink(hostOf(2), hostOf(0), workingLink)
			m.setLink(hostOf(2), hostOf(1), workingLink)
		})

		m.want(addrOf(2), "SAVE", "+OK")
		m.kill(2)
		if line := m.health(0); !strings.Contains(line, "node db3 is down") {
			t.Errorf("the status is %q right after a crash, want db3 to be down", line)
		}
		release := make(chan struct{})
		m.adjust = func(_ int, c *vegadb.Config) {
			c.Machine.FS = vfs.Inject(vfs.OS(), func(op vfs.Op) error {
				if op.Kind == vfs.OpRead && strings.Contains(op.Name, "p00001-") {
					<-release
				}
				return nil
			})
		}
		if err := m.launch(2); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		healthtest.Incident(t, health.NodeReturning, "db3 is running", m.seenBy(0), func() { close(release) })
	})
}

func TestDiskSpace_WarnsUnlessPlentyIsLeft(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		var free, inodes atomic.Uint64
		free.Store(5 << 30) // 1% of a laptop's disk
		inodes.Store(300_000)
		m.standAlone(func(c *vegadb.Config) {
			c.Machine.DiskSpace = func(string) (vfs.Space, error) {
				return vfs.Space{Free: free.Load(), Size: 500 << 30, FreeInodes: inodes.Load(), Inodes: 30e6}, nil
			}
		})
		m.wantNoFindings(0)
		free.Store(1 << 30)
		healthtest.Incident(t, health.DiskSpaceLow, "1024 MiB of", m.seenBy(0), func() { free.Store(5 << 30) })
		inodes.Store(9000)
		healthtest.Incident(t, health.DiskSpaceLow, "few inodes", m.seenBy(0), func() { inodes.Store(300_000) })
	})
}

func TestSlowDisks_AreReportedWhenNoPeerIsFaster(t *testing.T) {
	for _, clustered := range []bool{false, true} {
		t.Run(fmt.Sprint("clustered=", clustered), func(t *testing.T) {
			onMachines(t, func(t *testing.T, m *machines) {
				var delay atomic.Int64
				slowDown := func(c *vegadb.Config) {
					c.Machine.Adjust = func(o *node.Options) {
						o.FS = vfs.Inject(vfs.OS(), func(op vfs.Op) error {
							if op.Kind == vfs.OpSync {
								time.Sleep(time.Duration(delay.Load()))
							}
							return nil
						})
					}
				}
				if clustered {
					m.adjust = func(_ int, c *vegadb.Config) { slowDown(c) }
					m.form()
				} else {
					m.standAlone(slowDown)
				}
				conn := resptest.Dial(t, addrOf(0))
				underWrites := func() []health.Finding {
					conn.Want("+OK", "SET a 1")
					return m.seenBy(0)()
				}
				delay.Store(int64(150 * time.Millisecond))
				healthtest.Incident(t, health.DisksSlow, "slow disk", underWrites, func() { delay.Store(0) })
			})
		})
	}
}

func TestMemory_WarnsUnlessTheKeysCanBeEvicted(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		const limit = 16 << 20
		m.standAlone(func(c *vegadb.Config) { c.MemoryLimit = limit })
		conn := resptest.Dial(t, addrOf(0))
		value := strings.Repeat("v", 64<<10)
		for i := 0; m.nodes[0].Facts().Memory.UsedBytes < limit/100*94; i++ {
			conn.Want("+OK", "SET", fmt.Sprint("key", i), value)
		}
		// No key has an expiry time, so this policy does not help.
		conn.Want("+OK", "CONFIG SET maxmemory-policy volatile-lru")
		healthtest.Incident(t, health.MemoryLow, "limit of 16 MiB", m.seenBy(0), func() {
			// As the problem gets worse, one finding replaces the other without a gap.
			for i := 0; m.nodes[0].Facts().Memory.UsedBytes <= limit; i++ {
				conn.Want("+OK", "SET", fmt.Sprint("last", i), value)
			}
			suite.Eventually(t, "the memory is reported as full", func() bool {
				findings := m.seenBy(0)()
				if len(findings) != 1 {
					t.Fatalf("a full node has the findings %+v, want one", findings)
				}
				return findings[0].Code == health.MemoryFull
			})
			conn.Want("+OK", "CONFIG SET maxmemory-policy allkeys-lru")
		})
		for i := range 50 {
			conn.Want("+OK", "SET", fmt.Sprint("more", i), value)
		}
		m.wantNoFindings(0)
	})
}

func TestConnections_WarnBeforeTheyAreRejected(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		const limit = 10
		m.adjust = func(i int, c *vegadb.Config) {
			if i == 1 {
				c.MaxConnections = limit
			}
		}
		m.form()
		incidents := func(address string, findings func() []health.Finding) {
			var open []*resptest.Client
			for range limit {
				open = append(open, resptest.Dial(t, address))
				open[len(open)-1].Want("+PONG", "PING")
			}
			healthtest.Incident(t, health.ConnectionsLow, "10 are open", findings, func() {
				m.want(address, "PING", "-ERR max number of clients")
				healthtest.Incident(t, health.ConnectionsRejected, "max-connections allows 10", findings, func() {
					for _, conn := range open {
						conn.Close()
					}
					suite.Eventually(t, "the finding says that the remedy has worked", func() bool {
						return strings.Contains(fmt.Sprint(findings()), "but is below its limit now")
					})
				})
			})
		}
		incidents(addrOf(1), m.seenBy(0))
		router := m.startRouter(func(s *config.Router) { s.Front.MaxConnections = limit })
		incidents(routerAddr, func() []health.Finding { return router.Facts().Health.Findings })
	})
}
