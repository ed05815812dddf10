package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/prakashpandey/vegadb/test/programs/golang"
)

// main runs the tests selected by the flags. The binary also re-executes itself to run the Go
// programs as child processes, which it recognizes by their first argument.
func main() {
	children := map[string]func(name, addr string){
		goProgram: golang.Run, goQueue: golang.Queue, goBacklog: golang.Backlog,
		goSubscriber: golang.Subscriber,
	}
	if len(os.Args) == 3 && children[os.Args[1]] != nil {
		children[os.Args[1]](os.Args[2], os.Getenv("REDIS_HOST")+":"+os.Getenv("REDIS_PORT"))
		return
	}
	if len(os.Args) > 4 && os.Args[1] == goSentinel {
		golang.SentinelWriter(os.Args[2], os.Args[3], os.Args[4:])
		return
	}
	var o options
	flag.StringVar(&o.toolsDir, "tools", "../../dist/programs", "directory in which install.sh installed the libraries")
	flag.StringVar(&o.addr, "addr", "",
		"run against the server at this host:port; it must be empty and is flushed after each program")
	flag.IntVar(&o.nodes, "nodes", 3, "number of nodes in the cluster")
	flag.IntVar(&o.partitions, "partitions", 12, "number of partitions in the cluster")
	flag.BoolVar(&o.kill, "kill", true, "kill the cluster's leader once a program has written its first key")
	flag.DurationVar(&o.timeout, "limit", 5*time.Minute, "timeout for each program")
	flag.BoolVar(&o.updateDocs, "update-docs", false, "write the results to test/programs/RESULTS.md")
	flag.DurationVar(&o.failover, "failover", 0,
		"instead of the programs, enqueue jobs for this long while nodes are killed, and count lost jobs")
	flag.DurationVar(&o.rate, "rate", 0,
		"instead of the programs, measure the named queue's jobs per second for this long (requires --addr)")
	flag.BoolVar(&o.growth, "growth", false,
		"instead of the programs, compare bullmq's throughput on growing clusters (requires --rate)")
	flag.IntVar(&o.backlog, "backlog", 0, "instead of the programs, run the queues' bulk operations "+
		"on this many jobs")
	flag.BoolVar(&o.sentinel, "sentinel", false, "instead of the programs, run Sentinel clients through failovers")
	flag.DurationVar(&o.outage, "outage", 0, "instead of the programs, run clients through an outage of this length")
	flag.StringVar(&o.redis, "redis", "", "path to a redis-server to compare with in --failover and --backlog")
	flag.Parse()
	o.names = flag.Args()
	logging.Disable() // go-redis logs every failed connection attempt
	if o.updateDocs && (o.addr != "" || len(o.names) > 0) {
		fmt.Fprintln(os.Stderr,
			"programs: --update-docs cannot be combined with --addr or program names, because the docs "+
				"list the results of all programs on VegaDB")
		os.Exit(2)
	}
	if err := run(context.Background(), o); err != nil {
		fmt.Fprintln(os.Stderr, "programs:", err)
		os.Exit(1)
	}
}

// options holds the command-line flags and arguments. The flag definitions in main describe the
// fields.
type options struct {
	toolsDir, addr    string
	timeout           time.Duration
	nodes, partitions int
	kill, growth      bool
	sentinel          bool
	updateDocs        bool
	names             []string // empty means all programs
	failover, outage  time.Duration
	backlog           int
	redis             string
	rate              time.Duration
}

// run runs the test that the options select. By default it runs the programs, which are small
// scripts that each exercise one Redis library or tool.
func run(ctx context.Context, o options) error {
	var err error
	o.toolsDir, err = filepath.Abs(o.toolsDir)
	if err != nil {
		return err
	}
	if o.failover > 0 {
		return failover(ctx, o)
	}
	if o.backlog > 0 {
		return withServers(ctx, o, func(servers ...*server) error { return runBacklogs(ctx, o, servers) })
	}
	if o.sentinel {
		return runSentinelClients(ctx, o)
	}
	if o.outage > 0 {
		return runOutage(ctx, o)
	}
	if o.growth {
		return compareQueueRates(ctx, o)
	}
	if o.rate > 0 {
		return printRate(ctx, o)
	}
	programs, err := findPrograms(o.toolsDir, o.names)
	if err != nil {
		return err
	}
	return withServers(ctx, o, func(servers ...*server) error { return runPrograms(ctx, o, programs, servers) })
}

// runPrograms runs each program on each server, and returns an error if a program fails that
// RESULTS.md lists as passing. If the last server is a cluster, the programs that subscribe to
// channels also run through a router in front of it.
func runPrograms(ctx context.Context, o options, programs []program, servers []*server) error {
	record, err := os.ReadFile(resultsFile)
	if err != nil {
		return err
	}
	if nodes := servers[len(servers)-1].cluster; nodes != nil {
		dir, err := os.MkdirTemp("", "vegadb-router-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		daemon, err := newRouter(o, nodes, dir)
		if err != nil {
			return err
		}
		defer daemon.Kill()
		if err := daemon.Start(ctx); err != nil {
			return err
		}
		s := connectToCluster(nodes, nodes.Node(1))
		s.name = router
		s.router = daemon.Addr
		servers = append(servers, s)
	}
	var regressions []string
	for i := range programs {
		p := &programs[i]
		for _, s := range servers {
			if s.name == router && !slices.Contains(strings.Fields(subscribers), p.Name) {
				continue
			}
			r, err := p.runOn(ctx, s, o)
			if err != nil {
				return err
			}
			p.Results = append(p.Results, r)
			// There are no recorded results for a server given with --addr.
			if !r.Pass && o.addr == "" && passedBefore(record, p.Name, s.name) {
				regressions = append(regressions, p.Name+" ("+s.name+")")
			}
		}
		p.print()
	}
	printTotals(programs, servers)
	if o.updateDocs {
		info, err := servers[0].client.InfoMap(ctx, "server").Result()
		if err := errors.Join(err, writeRecord(programs, info["Server"]["vegadb_version"])); err != nil {
			return err
		}
	}
	if len(regressions) > 0 {
		return fmt.Errorf("programs that used to pass now fail: %s", strings.Join(regressions, ", "))
	}
	return nil
}
