//go:build integration || long

package embedded

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/footprint"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/simnet"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file causes incidents on simulated machines (see machines), and follows each of them through
// its health check. Where one remedy ends several findings, the calls to healthtest.Incident nest.

// statusFindings returns a function that lists the findings in the status of node i.
func (m *machines) statusFindings(i int) func() []health.Finding {
	return func() []health.Finding {
		time.Sleep(250 * time.Millisecond) // a status is too expensive to poll more often
		return status.Evaluate(m.status(i)).Findings
	}
}

// ownFindings returns a function that lists the findings that node i logs and exports as a metric.
func (m *machines) ownFindings(i int) func() []health.Finding {
	return func() []health.Finding {
		time.Sleep(250 * time.Millisecond)
		return m.nodes[i].Facts().Health.Findings
	}
}

func (m *machines) relaunch(nodes ...int) {
	for _, i := range nodes {
		if err := m.launch(i); err != nil {
			m.t.Fatal(err)
		}
	}
}

// startAlone starts db1 as a standalone node, with the given changes.
func (m *machines) startAlone(adjust func(*vegadb.Config)) {
	m.adjust = func(_ int, c *vegadb.Config) {
		c.Join = ""
		c.PeerAddr = vegadb.DefaultConfig().PeerAddr
		c.Partitions = 1
		adjust(c)
	}
	m.relaunch(0)
	m.awaitReady(0)
}

// keepSending sends a command on new connections, without waiting for the replies, until the
// returned function closes them.
func (m *machines) keepSending(command string, every time.Duration) (stop func()) {
	var stopped atomic.Bool
	var wg sync.WaitGroup
	wg.Go(func() {
		for ; !stopped.Load(); time.Sleep(every) {
			c := resptest.Dial(m.t, addrOf(0))
			defer c.Close()
			wg.Go(func() { c.Write([]byte(command)) })
		}
	})
	stop = func() {
		stopped.Store(true)
		wg.Wait()
	}
	m.t.Cleanup(stop)
	return stop
}

func setCommand(size int) string {
	return fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", size, strings.Repeat("x", size))
}

func TestIncident_LostNodes(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		time.Sleep(30 * time.Second)
		shown, own := m.statusFindings(0), m.ownFindings(0)
		if found := append(shown(), own()...); len(found) > 0 {
			t.Errorf("a healthy cluster has the findings %+v", found)
		}
		m.kill(2)
		healthtest.Incident(t, health.NodeDown, "node db3 is down", own, func() {
			healthtest.Incident(t, health.ReplicasMissing, "2 partitions", shown, func() { m.relaunch(2) })
		})
		m.awaitReady(2)

		m.kill(1)
		m.kill(2)
		healthtest.Incident(t, health.NoQuorum, "db1 rejects writes", own, func() {
			healthtest.Incident(t, health.ServerIsolated, "db1 cannot serve its clients", own, func() {
				healthtest.Incident(t, health.MetaNoLeader, "", shown, func() {
					healthtest.Incident(t, health.NoMajority, "2 partitions", shown, func() { m.relaunch(1, 2) })
				})
			})
		})
	})
}

func TestIncident_LostLeader(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		v := status.New(m.status(0))
		leader := int(v.Name(v.Status.Partitions[0].Leader)[2] - '1')
		m.kill(leader)
		healthtest.Incident(t, health.NoLeader, "without a leader", m.statusFindings((leader+1)%3), func() {})
	})
}

func TestIncident_BrokenLinksOfANodeAndARouter(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		v := status.New(m.status(0))
		leader := int(v.Name(v.Status.Partitions[0].Leader)[2] - '1')
		m.setLink(routerHost, hostOf(leader), simnet.Path{Cut: true})
		healthtest.Incident(t, health.ServerIsolated, "router "+routerAddr, m.statusFindings((leader+1)%3),
			func() { m.setLink(routerHost, hostOf(leader), workingLink) })

		m.setLink(hostOf(1), hostOf(2), simnet.Path{Cut: true})
		healthtest.Incident(t, health.LinkBroken, "db2 and db3", m.statusFindings(0),
			func() { m.setLink(hostOf(1), hostOf(2), workingLink) })
	})
}

func TestIncident_FollowerAdvertisesAWrongAddress(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter(func(c *config.Router) { c.Cluster = addrOf(0) }) // it learns the others' addresses
		restartWith := func(address string) {
			m.adjust = func(_ int, c *vegadb.Config) { c.AdvertiseAddr = address }
			m.kill(2)
			time.Sleep(10 * time.Second) // the other nodes take over its leaderships
			m.relaunch(2)
		}
		m.admin(fmt.Sprintf(`{"op":"avoid","node":%q}`, m.nodes[2].Facts().Node.NodeID))
		wrong := hostOf(2) + ":9999"
		restartWith(wrong)
		healthtest.Incident(t, health.FollowerUnreachable, wrong, m.statusFindings(0), func() { restartWith("") })
	})
}

func TestIncident_ANodeIsMissingFromANewCluster(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		// The third node responds to the founder, but cannot join with its number of partitions.
		m.adjust = func(i int, c *vegadb.Config) { c.Partitions += 3 * (i / 2) }
		failed := make(chan error)
		go func() { failed <- m.launch(2) }()
		go func() { failed <- m.launch(1) }()
		if errors.Join(m.launch(0), <-failed, <-failed) == nil {
			t.Fatal("the third node has joined")
		}
		time.Sleep(5 * time.Second)
		healthtest.Incident(t, health.ClusterForming, "", m.statusFindings(0), func() {
			m.adjust = nil
			m.wipe(2)
		})
	})
}

func TestIncident_FullMemory(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.adjust = func(i int, c *vegadb.Config) { c.MemoryLimit = int64(i/2) * (2 << 20) }
		m.form()
		m.overfill()
		healthtest.Incident(t, health.PeerMemoryFull, "db3 is out of memory", m.ownFindings(0), func() {
			healthtest.Incident(t, health.MemoryFull, "db3 rejects writes", m.statusFindings(0),
				func() { m.want(addrOf(2), "CONFIG|SET|memory-limit|100mb", "+OK") })
		})
	})
}

// hoggedProcess is a process whose memory use outside the node is set by a test.
type hoggedProcess struct {
	footprint.HostProcess
	bytes atomic.Int64
}

func (p *hoggedProcess) Measure() footprint.Sample {
	return footprint.Sample{Anonymous: p.bytes.Load()}
}

func TestIncident_ContainerIsShortOfMemory(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		var process hoggedProcess
		budget := footprint.NewBudget(256<<20, &process)
		defer budget.Start(func() int64 { return 0 })()
		m.startAlone(func(c *vegadb.Config) { c.Machine.Adjust = func(o *node.Options) { o.Budget = budget } })
		process.bytes.Store(255 << 20)
		healthtest.Incident(t, health.MemoryLimitLowered, "db1", m.statusFindings(0), func() { process.bytes.Store(0) })
	})
}

func TestIncident_FailingSnapshots(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		var fails atomic.Bool
		disk := vfs.Inject(vfs.OS(), func(op vfs.Op) error {
			if fails.Load() && op.Kind == vfs.OpCreate && strings.Contains(op.Name, "snapshots") {
				return syscall.EACCES
			}
			return nil
		})
		m.startAlone(func(c *vegadb.Config) { c.Machine.Adjust = func(o *node.Options) { o.FS = disk } })
		m.want(addrOf(0), "SET|k|v", "+OK")
		fails.Store(true)
		m.want(addrOf(0), "SAVE", "-")
		healthtest.Incident(t, health.SnapshotsFailing, "permission denied", m.ownFindings(0), func() {
			fails.Store(false)
			m.want(addrOf(0), "SAVE", "+OK")
		})
	})
}

func TestIncident_FullDisk(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		disk := vfs.NewMem()
		m.startAlone(func(c *vegadb.Config) { c.Machine.Adjust = func(o *node.Options) { o.FS = disk } })
		disk.SetLimit(disk.Used())
		stop := m.keepSending(setCommand(900_000), 200*time.Millisecond)
		healthtest.Incident(t, health.DiskFull, "db1 rejects writes", m.statusFindings(0), func() {
			stop()
			disk.SetLimit(1 << 40)
		})
	})
}

func TestIncident_HangingDisk(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		var hangs atomic.Bool
		defer hangs.Store(false)
		m.adjust = func(i int, c *vegadb.Config) {
			if i == 2 {
				c.Machine.Adjust = func(o *node.Options) { o.FS = hangingDisk(&hangs) }
			}
		}
		m.form()
		hangs.Store(true)
		stop := m.keepSending("INCR n\r\n", time.Second)
		defer stop()
		healthtest.Incident(t, health.DiskFailed, "db3", m.statusFindings(0), func() {
			healthtest.Incident(t, health.DiskStalled, "db3", m.statusFindings(0), func() { hangs.Store(false) })
		})
	})
}

func TestIncident_MisbehavingClients(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.startAlone(func(c *vegadb.Config) {
			c.AuthFailuresPerMinute = 1
			c.OutputLimit = 4 << 20
			c.BufferLimit = 16 << 20
		})
		findings := m.ownFindings(0)
		admin := resptest.Dial(t, addrOf(0))
		admin.Want("+OK", "CLIENT PAUSE 600000 WRITE")
		healthtest.Incident(t, health.WritesPaused, "db1", findings, func() { admin.Want("+OK", "CLIENT UNPAUSE") })

		// Each connection sends all of a large request except for its end.
		stop := m.keepSending(setCommand(900_000)[:899_000], 500*time.Millisecond)
		healthtest.Incident(t, health.BuffersFull, "db1", findings, stop)

		admin.Want("+OK", "CONFIG SET buffer-limit 256mb")
		resptest.Dial(t, addrOf(0)).Do("SUBSCRIBE news")
		publish := []string{"PUBLISH", "news", strings.Repeat("x", 500_000)}
		for admin.Do(publish) == ":1\r\n" { // until the subscriber is gone
		}
		admin.Want("+OK", "ACL SETUSER app on >right")
		for range 3 {
			m.want(addrOf(0), "AUTH|app|wrong", "-")
		}
		healthtest.Incident(t, health.ClientsTooSlow, "db1 has disconnected 1 client", findings, func() {
			healthtest.Incident(t, health.LoginsLockedOut, "db1", findings, func() { time.Sleep(health.EventWindow) })
		})
	})
}

func TestIncident_WrongClock(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		var offset atomic.Int64
		began := time.Now()
		m.adjust = func(i int, c *vegadb.Config) {
			if i == 2 {
				c.Machine.Clock = func() time.Time { return time.Now().Add(time.Duration(offset.Load())) }
				c.Machine.Elapsed = func() time.Duration { return time.Since(began) }
			}
		}
		m.form()
		offset.Store(int64(time.Minute))
		healthtest.Incident(t, health.ClockJumped, "db3", m.statusFindings(0), func() {
			f := healthtest.Incident(t, health.ClockOffset, "db3", m.statusFindings(0), func() { offset.Store(0) })
			if f.Value < 59 || f.Value > 61 || f.SinceMs == 0 {
				t.Errorf("the finding is %+v, want an offset of 60 seconds and a start", f)
			}
			time.Sleep(health.EventWindow)
		})
	})
}

func TestIncident_LostArchive(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.startAlone(func(*vegadb.Config) {})
		mount := filepath.Join(t.TempDir(), "mount")
		m.admin(fmt.Sprintf(`{"op":"settings","key":"archive","value":%q}`, filepath.Join(mount, "archive")))
		suite.Eventually(t, "the archive is complete", func() bool { return m.status(0).Archive.Complete })
		// A file in place of the directory keeps the node from recreating the archive.
		suite.EventuallySucceeds(t, func() error { return errors.Join(os.RemoveAll(mount), os.WriteFile(mount, nil, 0o600)) })
		m.want(addrOf(0), "SET|k|v", "+OK")
		healthtest.Incident(t, health.ArchiveUnusable, "", m.statusFindings(0), func() { os.Remove(mount) })
		healthtest.Incident(t, health.ArchiveGap, "db1", m.statusFindings(0), func() { time.Sleep(health.EventWindow) })
	})
}

func TestMute_ReachesEveryServerAndEnds(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		router := m.startRouter()
		v := status.New(m.status(0))
		leader := int(v.Name(v.Status.Partitions[0].Leader)[2] - '1')
		m.setLink(routerHost, hostOf(leader), simnet.Path{Cut: true})
		defer m.setLink(routerHost, hostOf(leader), workingLink)
		await := func(want health.Severity) {
			t.Helper()
			suite.Eventually(t, "the router and the status say "+string(want), func() bool {
				shown := m.statusFindings((leader + 1) % 3)()
				return health.Worst(shown) == want && health.Worst(router.Facts().Health.Findings) == want
			})
		}
		await(health.Critical)
		m.admin(`{"op":"mute","key":"server-isolated","value":"20s"}`)
		await(health.Notice)
		await(health.Critical)
	})
}

func TestMute_WorksThroughARouterAndExplainsAMissingMajority(t *testing.T) {
	onMachines(t, func(t *testing.T, m *machines) {
		m.form()
		m.startRouter()
		var clients []*client.Client
		for _, address := range []string{routerAddr, addrOf(0)} {
			db, err := client.Open(t.Context(), client.Options{Addresses: []string{address}, Dial: bubble.Dialer(t)})
			if err != nil {
				t.Fatal(err)
			}
			defer db.Close()
			clients = append(clients, db)
		}
		mute := []byte(`{"op":"mute","key":"not-ready","value":"1h"}`)
		if _, err := clients[0].Admin(t.Context(), mute); err != nil || m.status(1).Mutes[health.NotReady] == 0 {
			t.Fatalf("a mute through the router returned %v, and the mutes are %v", err, m.status(1).Mutes)
		}
		m.kill(1)
		m.kill(2)
		time.Sleep(2 * time.Second)
		for i, db := range clients {
			if _, err := db.Admin(t.Context(), mute); !strings.Contains(fmt.Sprint(err), "nothing was changed") {
				t.Errorf("client %d: a mute without a majority returned %v, want an explanation", i, err)
			}
		}
	})
}
