package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/internal/tools/workload"
)

// This file starts and stops the servers under comparison: VegaDB, Redis, Valkey and etcd. Each row
// (a group of benchmarks) specifies a setup, which every product translates into its own flags.

// setup describes the server configuration for a row. All sides are given the same durability
// before they acknowledge a write, except that Redis and Valkey do not wait for their replicas.
type setup struct {
	fsync string // "always", "everysec", or empty to write nothing to disk
	// snapshots makes the servers restart from a snapshot. Redis then runs without an append-only
	// file, which it would otherwise load instead of the snapshot. VegaDB still writes its log, and
	// syncs it every second.
	snapshots bool
	// replicas is the number of Redis replicas. If it is not 0, VegaDB and etcd run three nodes.
	replicas   int
	partitions int    // VegaDB's partition count, or 0 for its default
	readLevel  string // VegaDB's read-consistency, or empty for its default
	// distant connects the servers through links that add linkDelay in each direction. Clients are
	// not delayed.
	distant bool
	nodes   int // VegaDB's node count, if it is more than three
	// yielding gives the servers a lower priority than the load generator, and keeps them from
	// preempting each other. Requests then queue up at every server, as they would at saturation.
	yielding bool
	// oneCPU confines all servers to the same CPU. A virtual machine's CPUs can differ in speed by a
	// third at the same moment, and a server that runs on one thread tends to stay on one of them.
	oneCPU bool
	// cpus, if not 0, confines each server to the first cpus CPUs and gives it as many I/O threads.
	// The load generator uses the remaining CPUs.
	cpus int
}

const linkDelay = time.Millisecond

// prefix returns the wrapper command, if any, that lowers a server's priority or confines it to some
// CPUs.
func (u setup) prefix() []string {
	if u.yielding {
		return strings.Fields("nice -n 15 chrt --batch 0")
	}
	if u.oneCPU {
		// With a single processor, the Go runtime and the server would take other paths than usual.
		return strings.Fields("env GOMAXPROCS=2 taskset --cpu-list 0")
	}
	if u.cpus > 0 {
		return onCPUs(0, u.cpus)
	}
	return nil
}

// onCPUs returns the wrapper command that confines a program to the CPUs in the range [from, to).
func onCPUs(from, to int) []string {
	return []string{"taskset", "--cpu-list", fmt.Sprint(from, "-", to-1)}
}

// port selects the server that receives the load.
type port int

const (
	atLeader   port = iota // the leader, or Redis's primary
	atFollower             // a follower, or Redis's primary because its replicas reject writes
	atReplica              // a follower, or a Redis replica; only for reads
)

// The names of the sides that the code needs to recognize.
const vegaName, compressedName, etcdName = "VegaDB", "VegaDB compressed", "etcd"

// isPeer reports whether the named side serves as a yardstick, rather than receiving a verdict. In
// the scaling rows, the only peer is the smallest cluster.
func isPeer(name string) bool {
	isLargerCluster := strings.HasSuffix(name, " nodes") && name != clusterName(3)
	isVariant := name == compressedName || strings.HasSuffix(name, leaseSuffix)
	return name != vegaName && !isVariant && !isLargerCluster
}

// side is the set of running servers for one product in a comparison.
type side struct {
	name      string
	start     func(*side) error // starts the servers; see product
	addrs     [3]string         // indexed by port
	processes []clustertest.Process
	leader    clustertest.Process // the server at addrs[atLeader], if there are several
	// replica is the server at addrs[atReplica]. If setup.distant is true, replicaLinks connect it
	// to the other servers.
	replica      clustertest.Process
	replicaLinks []*clustertest.Link

	programs string // directory of the server's binary, which also holds the product's tools
	// prepareCluster sets the routers' addresses, and the share of a core that each idle node uses.
	routers   []string
	idleCores []float64

	cluster *clustertest.Cluster            // nil unless the product is VegaDB
	library func() (workload.Target, error) // connects using the product's fastest Go client
	conn    *redis.Conn                     // opened by flushAll
	closers []io.Closer
}

// product starts a product's servers and records them in the side. The caller must close the side
// even if an error is returned.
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

// write sends n commands to the leader, in pipelines of about 1 MiB. command returns the arguments
// of the command with the given number. It must be safe to execute a command twice.
func (s *side) write(ctx context.Context, n int, command func(int) []string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	c, err := (&redis.Server{Address: s.addrs[atLeader], Timeout: time.Minute}).Dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for first, end := 0, 0; first < n && err == nil; first = end {
		err = clustertest.Poll(ctx, func() error {
			for end = first; end < n && c.Buffered() < 1<<20; end++ {
				c.Send(command(end)...)
			}
			_, err := c.AwaitReplies(end - first)
			if _, rejected := errors.AsType[resp.ServerError](err); err == nil || rejected {
				return err // retry a rejected pipeline, for example after a slow disk caused a timeout
			}
			return clustertest.Stop(err)
		})
		// Keep Redis from spending memory on buffers for lagging replicas.
		if err == nil && s.cluster == nil {
			_, err = c.Do("WAIT", fmt.Sprint(len(s.processes)-1), "0")
		}
	}
	return err
}

// checkKeys returns an error unless the leader has exactly the given number of keys.
func (s *side) checkKeys(ctx context.Context, want int) error {
	size, err := s.do(ctx, "DBSIZE")
	if err == nil && size.N != int64(want) {
		return fmt.Errorf("the server has %d keys instead of %d", size.N, want)
	}
	return err
}

// flushAll deletes all keys and returns a connection to the leader. The connection is closed when
// the side is closed.
func (s *side) flushAll(ctx context.Context) (_ *redis.Conn, err error) {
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

// cpuTimes returns the user and system CPU time of each of the side's servers.
func (s *side) cpuTimes() (all []time.Duration, err error) {
	for _, p := range s.processes {
		// Read the process's CPU clock, because the times in /proc have a resolution of only 10 ms.
		// As in clock_getcpuclockid(3), the clock ID is the complemented process ID followed by
		// three bits for the clock type, where 2 selects the scheduler's precise accounting.
		var used unix.Timespec
		err = errors.Join(err, unix.ClockGettime(int32(^p.Pid()<<3|2), &used))
		all = append(all, time.Duration(used.Nano()))
	}
	return all, err
}

// cpuTime returns the sum of cpuTimes.
func (s *side) cpuTime() (sum time.Duration, err error) {
	all, err := s.cpuTimes()
	for _, used := range all {
		sum += used
	}
	return sum, err
}

// awaitIdle waits until the side's servers use less than a tenth of a core, so that their background
// work does not disturb the next measurement.
func (s *side) awaitIdle(ctx context.Context) error {
	const interval = 200 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return clustertest.Poll(ctx, func() error {
		before, beforeErr := s.cpuTime()
		timeutil.Sleep(ctx, interval)
		after, afterErr := s.cpuTime()
		if after-before > interval/10 {
			return errors.New("the servers are still busy")
		}
		return errors.Join(beforeErr, afterErr)
	})
}

// withCPU returns a round that runs work and reports its throughput and the servers' CPU time per
// operation.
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

// onlyCPU wraps a round returned by withCPU so that it reports only CPU time.
func onlyCPU(measure round) round {
	return func() ([]sample, error) {
		samples, err := measure()
		return slices.DeleteFunc(samples, func(s sample) bool { return s.metric == rate }), err
	}
}

// vega returns the product for a vega-server binary. It uses the default settings, except that TLS
// between nodes is disabled because the peers do not use it either. flags are added
// to each node's command line.
func (b *bench) vega(name, program string, flags ...string) product {
	return func(ctx context.Context, u setup, s *side) error {
		s.name = name
		s.programs = filepath.Dir(program)
		o := clustertest.Options{
			Server: program, Dir: b.dir, Prefix: u.prefix(), ServerDefaults: true, Standalone: u.replicas == 0,
			Partitions: u.partitions, Fsync: cmp.Or(u.fsync, "everysec"),
			Args: []string{"--log-level=warn", "--debug-endpoints", "--cluster-secret-file=", "--allow-no-auth"},
		}
		if u.fsync == "" && !u.snapshots {
			o.Args = append(o.Args, "--in-memory")
		}
		if u.readLevel != "" {
			o.Args = append(o.Args, "--read-consistency="+u.readLevel)
		}
		if u.cpus > 0 {
			o.Args = append(o.Args, fmt.Sprint("--io-threads=", u.cpus))
		}
		o.Args = append(o.Args, flags...)
		if u.distant {
			o.Network = clustertest.Proxied
		}
		if !o.Standalone {
			o.Nodes = max(u.nodes, 3)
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
		if err := s.findLeader(ctx); err != nil || !u.distant {
			return err
		}
		for _, from := range c.Nodes() {
			for _, to := range c.Others(from) {
				link := c.Link(from, to)
				link.Slow(linkDelay, 0)
				if from == s.replica || to == s.replica {
					s.replicaLinks = append(s.replicaLinks, link)
				}
			}
		}
		return nil
	}
}

// findLeader refreshes the leader and follower addresses of a VegaDB or etcd cluster, whose leader
// may have changed.
func (s *side) findLeader(ctx context.Context) error {
	if s.name == etcdName {
		return s.findEtcdLeader(ctx)
	}
	if s.cluster == nil || len(s.processes) == 1 {
		return nil
	}
	// If there are several partitions, "the leader" is the leader of partition 0.
	leader, err := s.cluster.Leader(ctx, 0)
	if err == nil {
		follower := s.cluster.Others(leader)[0]
		s.leader = leader
		s.replica = follower
		s.addrs = [...]string{leader.Addr, follower.Addr, follower.Addr}
	}
	return err
}

// saveProfiles saves consecutive one-second CPU profiles of a node until it exits.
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

// release identifies a version of Redis or Valkey. server is the name of both the server binary and
// its conda-forge package.
type release struct{ name, server, version string }

var (
	redisRelease  = release{"Redis", "redis-server", "8.8.0"}
	valkeyRelease = release{"Valkey", "valkey-server", "9.1.0"}
)

func (r release) installDir(dir string) string { return filepath.Join(dir, r.server+"-"+r.version) }

func (r release) install(ctx context.Context, dir string) error {
	_, err := os.Stat(r.installDir(dir) + "/bin/" + r.server)
	if err != nil {
		_, err = output(ctx, "micromamba", "create", "-yq", "-p", r.installDir(dir),
			"-c", "conda-forge", r.server+"="+r.version)
	}
	return err
}

// addDaemons adds n daemons to the side. The caller must set their commands and start them.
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

// redis returns the product for a Redis or Valkey primary and its replicas. Automatic snapshots and
// AOF rewrites are disabled, so unlike VegaDB, these servers do not spend time on compaction during
// a run.
func (b *bench) redis(r release) product {
	return func(ctx context.Context, u setup, s *side) error {
		s.name = r.name
		s.programs = r.installDir(b.dir) + "/bin"
		servers, err := s.addDaemons(b.dir, 1+u.replicas)
		if err != nil {
			return err
		}
		primary := servers[0]
		for _, d := range servers {
			d.Command = append(u.prefix(), s.programs+"/"+r.server,
				"--bind", "127.0.0.1", "--port", fmt.Sprint(d.Port), "--dir", d.Dir, "--loglevel", "warning",
				"--save", "", "--auto-aof-rewrite-percentage", "0", "--repl-diskless-sync-delay", "0")
			if u.fsync != "" {
				d.Command = append(d.Command, "--appendonly", "yes", "--appendfsync", u.fsync)
			}
			if u.cpus > 0 {
				d.Command = append(d.Command, "--io-threads", fmt.Sprint(u.cpus))
			}
			port := primary.Port
			if u.distant {
				// Let a replica that restarts or lags continue from the backlog. With the default
				// limits, it would have to copy all of the data again.
				d.Command = append(d.Command, "--repl-backlog-size", "256mb",
					"--client-output-buffer-limit", "replica 0 0 0")
				link, addr, err := delayedProxy(ctx, primary.Addr)
				if err != nil {
					return err
				}
				port = addr.Port
				s.replicaLinks = []*clustertest.Link{link}
			}
			if d != primary {
				d.Command = append(d.Command, "--replicaof", "127.0.0.1", fmt.Sprint(port))
			}
			if err := d.Start(ctx); err != nil {
				return err
			}
		}
		last := servers[u.replicas]
		s.leader = primary
		s.replica = last
		s.addrs = [...]string{primary.Addr, primary.Addr, last.Addr}
		s.library = func() (workload.Target, error) { return openRueidis(primary.Addr) }
		return primary.Await(ctx, func() error {
			info, err := s.do(ctx, "INFO", "replication")
			if n := strings.Count(string(info.Bulk), "state=online"); err == nil && n != u.replicas {
				return fmt.Errorf("only %d of %d replicas are online", n, u.replicas)
			}
			return err
		})
	}
}

// delayedProxy returns a link like the ones between distant servers, and an address that leads over
// it to target until ctx is done.
func delayedProxy(ctx context.Context, target string) (*clustertest.Link, *net.TCPAddr, error) {
	link := new(clustertest.Link)
	link.Slow(linkDelay, 0)
	addr, err := link.Proxy(ctx, target)
	return link, addr, err
}
