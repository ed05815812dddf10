package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// setup describes the servers that a row needs. All sides acknowledge a write at the same moment, except that Redis
// and Valkey do not wait for their replicas.
type setup struct {
	fsync string // "always"; "": nothing is written to disk
	// snapshots makes the servers restart from a snapshot. Redis then has no append-only file, because it would
	// load that instead. VegaDB has its log, and syncs it every second.
	snapshots bool
	// replicas is the number of Redis's replicas. Unless it is 0, VegaDB and etcd have three nodes.
	replicas   int
	partitions int           // of VegaDB; 0: its default
	syncDelay  time.Duration // added to each sync
	noLease    bool          // VegaDB confirms each read with a majority, as etcd does
	// inContainers limits each server to containerBytes. VegaDB then chooses its own limit for the data,
	// and Redis gets three quarters as its maxmemory.
	inContainers bool
	cgroups      *clustertest.Cgroups // set by runRow, if inContainers
}

// prefix returns the command that limits a server's memory or makes its syncs slower.
func (u setup) prefix() []string {
	if u.inContainers {
		return slices.Clone(u.cgroups.Prefix)
	}
	if u.syncDelay == 0 {
		return nil
	}
	// With -D the server is our child, and strace ends with it.
	return strings.Fields(fmt.Sprint("strace -D -f --seccomp-bpf -qq -o /dev/null -e signal=none -e trace=fdatasync ",
		"-e inject=fdatasync:delay_enter=", u.syncDelay.Microseconds()))
}

// port is the place where the load enters a cluster of VegaDB. Redis gets all load at its primary.
type port int

const (
	atLeader port = iota
	atFollower
)

// side is the running servers of one product.
type side struct {
	name      string
	baseline  bool      // see row.baseline
	addrs     [2]string // by port
	processes []clustertest.Process
	cluster   *clustertest.Cluster            // nil unless the product is VegaDB
	library   func() (workload.Target, error) // connects with the product's fastest Go client
	conn      *redis.Conn                     // see emptied
	closers   []io.Closer
}

// product starts the servers of a side. The caller closes the side, also after an error.
type product func(context.Context, setup, *side) error

func (s *side) close() (err error) {
	for _, c := range slices.Backward(s.closers) {
		err = errors.Join(err, c.Close())
	}
	return err
}

// do sends a command to the leader.
func (s *side) do(ctx context.Context, args ...string) (resp.Value, error) {
	return (&redis.Server{Address: s.addrs[atLeader], Timeout: 5 * time.Minute}).Do(ctx, args...)
}

// emptied deletes all keys, and returns a connection to the leader. The side closes it.
func (s *side) emptied(ctx context.Context) (_ *redis.Conn, err error) {
	if s.conn == nil {
		s.conn, err = (&redis.Server{Address: s.addrs[atLeader], Timeout: time.Minute}).Dial(ctx)
		if err != nil {
			return nil, err
		}
		s.closers = append(s.closers, s.conn)
	}
	_, err = s.conn.Do("FLUSHALL")
	return s.conn, err
}

// checkSyncDelay fails for a server that syncs with another system call than the delayed one.
func (s *side) checkSyncDelay(ctx context.Context, delay time.Duration) error {
	for i := 0; i < 3 && delay > 0; i++ { // the first write can be slow for other reasons
		began := time.Now()
		if _, err := s.do(ctx, "INCR", "delay"); err != nil {
			return err
		}
		if took := time.Since(began); took < delay {
			return fmt.Errorf("%s has synced a write in %v, although each sync takes %v longer", s.name, took, delay)
		}
	}
	return nil
}

// cpuTime returns the user and system time of all servers.
func (s *side) cpuTime() (sum time.Duration, err error) {
	for _, p := range s.processes {
		// The clock that clock_getcpuclockid(3) names. The times in /proc have steps of 10 ms.
		var used unix.Timespec
		err = errors.Join(err, unix.ClockGettime(int32(^p.Pid()<<3|2), &used))
		sum += time.Duration(used.Nano())
	}
	return sum, err
}

// withCPU returns a round that runs work, and measures its rate and the servers' CPU time.
func (s *side) withCPU(work func() (ops int64, perSecond float64, err error)) round {
	return func() ([]sample, error) {
		before, err := s.cpuTime()
		if err != nil {
			return nil, err
		}
		ops, perSecond, err := work()
		if err != nil {
			return nil, err
		}
		after, err := s.cpuTime()
		return []sample{{rate, perSecond}, {cpu, float64((after - before).Microseconds()) / float64(ops)}}, err
	}
}

// onlyCPU leaves the rate out of a round that withCPU has returned.
func onlyCPU(measure round) round {
	return func() ([]sample, error) {
		samples, err := measure()
		return slices.DeleteFunc(samples, func(s sample) bool { return s.metric == rate }), err
	}
}

// vega is a vega-server with its default settings, but without TLS between the nodes: the peers have none either.
func (b *bench) vega(name, program string) product {
	return func(ctx context.Context, u setup, s *side) error {
		s.name = name
		o := clustertest.Options{
			Server: program, Dir: b.dir, Prefix: u.prefix(), ServerDefaults: true, Standalone: u.replicas == 0,
			Partitions: u.partitions, Fsync: cmp.Or(u.fsync, "everysec"),
			Args: []string{"--log-level=warn", "--debug-endpoints", "--cluster-secret-file=", "--allow-no-auth"},
		}
		if u.fsync == "" && !u.snapshots {
			o.Args = append(o.Args, "--in-memory")
		}
		if u.noLease {
			o.Args = append(o.Args, "--read-consistency=linearizable")
		}
		if !o.Standalone {
			o.Nodes = 3
		}
		c, err := clustertest.Open(ctx, o)
		if err != nil {
			return err
		}
		s.cluster = c
		s.closers = append(s.closers, c)
		for _, n := range c.Nodes() {
			s.processes = append(s.processes, n)
			if b.profiles != "" {
				go b.saveProfiles(ctx, n)
			}
		}
		s.library = func() (workload.Target, error) {
			db, err := client.Open(ctx, client.Options{Addresses: c.Addrs()})
			if err == nil {
				s.closers = append(s.closers, db)
			}
			return workload.Native{Client: db}, err
		}
		s.addrs[atLeader] = c.Node(1).Addr
		return s.findLeader(ctx)
	}
}

// findLeader updates the addresses of a cluster of VegaDB, whose leader can change.
func (s *side) findLeader(ctx context.Context) error {
	if s.cluster == nil || len(s.processes) == 1 {
		return nil
	}
	leader, err := s.cluster.Leader(ctx, 0)
	if err == nil {
		s.addrs = [...]string{leader.Addr, s.cluster.Others(leader)[0].Addr}
	}
	return err
}

// baseline is the measured build with one partition.
func (b *bench) baseline(name string) product {
	return func(ctx context.Context, u setup, s *side) error {
		s.baseline = true
		u.partitions = 1
		return b.vega(name, b.server)(ctx, u, s)
	}
}

// saveProfiles writes a CPU profile of each second until the node ends.
func (b *bench) saveProfiles(ctx context.Context, n *clustertest.Node) {
	for second := 0; ; second++ {
		profile, err := clustertest.Fetch(ctx, n.Admin+"/debug/pprof/profile?seconds=1")
		if err != nil {
			return
		}
		if err := os.WriteFile(fmt.Sprintf("%s/%d-%d.pprof", b.profiles, n.Pid(), second), profile, 0o644); err != nil {
			log.Print(err)
		}
	}
}

// release is a version of Redis or Valkey. Its package has the name of its server.
type release struct{ name, server, version string }

var (
	redisRelease  = release{"Redis", "redis-server", "8.8.0"}
	valkeyRelease = release{"Valkey", "valkey-server", "9.1.0"}
)

func (r release) folder(dir string) string { return filepath.Join(dir, r.server+"-"+r.version) }

func (r release) install(ctx context.Context, dir string) error {
	_, err := os.Stat(r.folder(dir) + "/bin/" + r.server)
	if err != nil {
		_, err = output(ctx, "micromamba", "create", "-yq", "-p", r.folder(dir), "-c", "conda-forge", r.server+"="+r.version)
	}
	return err
}

// addDaemons gives the side servers that have no command yet.
func (s *side) addDaemons(dir string, n int) (all []*clustertest.Daemon, err error) {
	for range n {
		d, err := clustertest.NewDaemon(dir)
		if err != nil {
			return nil, err
		}
		s.processes = append(s.processes, d)
		s.closers = append(s.closers, d)
		all = append(all, d)
	}
	return all, nil
}

// redis is a primary with its replicas. They never rewrite their logs or take snapshots by themselves, so they
// do not pay for compaction during a run. VegaDB does.
func (b *bench) redis(r release) product {
	return func(ctx context.Context, u setup, s *side) error {
		s.name = r.name + " " + r.version
		servers, err := s.addDaemons(b.dir, 1+u.replicas)
		if err != nil {
			return err
		}
		primary := servers[0]
		for _, d := range servers {
			d.Command = append(u.prefix(), r.folder(b.dir)+"/bin/"+r.server,
				"--bind", "127.0.0.1", "--port", fmt.Sprint(d.Port), "--dir", d.Dir, "--loglevel", "warning",
				"--save", "", "--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0")
			if u.fsync != "" {
				d.Command = append(d.Command, "--appendonly", "yes", "--appendfsync", u.fsync)
			}
			if u.inContainers {
				d.Command = append(d.Command, "--maxmemory", fmt.Sprint(containerBytes/4*3))
			}
			if d != primary {
				d.Command = append(d.Command, "--replicaof", "127.0.0.1", fmt.Sprint(primary.Port))
			}
			if err := d.Start(ctx); err != nil {
				return err
			}
		}
		s.addrs = [...]string{primary.Addr, primary.Addr}
		s.library = func() (workload.Target, error) { return openRueidis(primary.Addr) }
		return primary.Await(ctx, func() error {
			info, err := s.do(ctx, "INFO", "replication")
			if n := strings.Count(string(info.Bulk), "state=online"); err == nil && n != u.replicas {
				return fmt.Errorf("%d of %d replicas follow the primary", n, u.replicas)
			}
			return err
		})
	}
}

// etcd is three processes of cmd/etcdnode. They sync their logs before every reply, as etcd does by default.
func (b *bench) etcd(ctx context.Context, _ setup, s *side) error {
	s.name = "etcd"
	program := filepath.Join(b.dir, "etcdnode")
	if _, err := output(ctx, "go", "build", "-o", program, "./cmd/etcdnode"); err != nil {
		return err
	}
	nodes, err := s.addDaemons(b.dir, 3)
	if err != nil {
		return err
	}
	var members, addrs []string
	for i, d := range nodes {
		name := fmt.Sprint("node", i)
		url := "http://" + d.Addr
		peer := fmt.Sprint("http://127.0.0.1:", d.Port+1)
		d.Command = []string{
			program, "--name", name, "--data-dir", d.Dir, "--log-level=error",
			"--quota-backend-bytes=8589934592", // 8 GiB instead of 2, so that long runs do not end in an alarm
			"--listen-client-urls", url, "--advertise-client-urls", url,
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
		}
		members = append(members, name+"="+peer)
		addrs = append(addrs, d.Addr)
	}
	for _, d := range nodes {
		d.Command = append(d.Command, "--initial-cluster", strings.Join(members, ","))
		if err := d.Launch(); err != nil {
			return err
		}
	}
	for _, d := range nodes {
		err = errors.Join(err, d.Await(ctx, func() error {
			_, err := clustertest.Fetch(ctx, d.Addr+"/health") // it makes a linearizable read
			return err
		}))
	}
	s.library = func() (workload.Target, error) { return openEtcd(addrs) }
	return err
}
