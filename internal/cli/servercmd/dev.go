package servercmd

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	"github.com/prakashpandey/vegadb/internal/tools/backup/s3"
)

// maxDevNodes is the maximum number of nodes that --dev runs in one process.
const maxDevNodes = 9

// devTimeout is how long to wait for the nodes to form a cluster.
const devTimeout = time.Minute

// runDev implements --dev. It runs a cluster of n nodes in this process until a signal shuts it
// down. If keep is true, the nodes store their data under c.DataDir; otherwise the data is
// temporary.
func runDev(env *Env, c config.Server, n int, keep bool) error {
	if n < 1 || n > maxDevNodes {
		return fmt.Errorf("--dev %d: the number of nodes must be between 1 and %d", n, maxDevNodes)
	}
	if c.InMemory {
		return fmt.Errorf("--dev: in-memory nodes cannot form a cluster; for temporary data, just omit --data-dir")
	}
	port, err := devPort(c.Addr)
	if err != nil {
		return err
	}
	logger, level := commandline.NewLogger(env.Stderr, &c)
	if c.LogLevel == config.Default().LogLevel {
		// A cluster's info-level log is too verbose for someone who is just trying it out.
		level.Set(slog.LevelWarn)
	}
	// The nodes share the process's memory budget, and each of them may hold a full copy of the
	// data.
	budget := env.newBudget(&c, logger)
	defer budget.Start(func() int64 { return int64(n) * c.HeapBytes() })()
	cfg := vegadb.DevConfig{Port: port, Node: vegadb.Config{Server: c, Logger: logger, OnFatal: env.fatal}}
	cfg.Node.Budget = budget
	// Limit each node to an equal share of three quarters of the data that the process can hold.
	cfg.Node.MemoryLimit = min(budget.CapDataLimit(c.MemoryLimit), budget.MaxData()/4*3/int64(n))
	cfg.Node.ObjectStore = s3.Open
	if keep {
		cfg.Dir = c.DataDir
	}
	ctx, cancel := context.WithTimeout(context.Background(), devTimeout)
	defer cancel()
	started := time.Now()
	cluster, err := vegadb.StartDevCluster(ctx, n, cfg)
	if err != nil {
		return err
	}
	writeDevBanner(env, c, cluster, keep, time.Since(started))
	for sig := range env.Signals {
		if sig != syscall.SIGHUP {
			break
		}
		for _, node := range cluster.Nodes() {
			commandline.Reload(logger, node.Reload)
		}
	}
	level.Set(slog.LevelError) // otherwise each node warns as the others shut down
	ctx, cancelStop := context.WithTimeout(context.Background(), c.ShutdownTimeout)
	defer cancelStop()
	return cluster.Close(ctx)
}

// devPort returns the port of addr, which becomes the first node's client port. The host must be a
// loopback address.
func devPort(addr string) (int, error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return 0, err
	}
	if host != "localhost" && !net.ParseIP(host).IsLoopback() {
		return 0, fmt.Errorf("--dev requires a loopback address, but the address is %s", addr)
	}
	return strconv.Atoi(text)
}

// writeDevBanner prints the nodes' addresses, where their data is stored, and commands to try.
func writeDevBanner(env *Env, c config.Server, cluster *vegadb.DevCluster, keep bool, elapsed time.Duration) {
	w := env.Stdout
	fmt.Fprintf(w, "VegaDB %s: a cluster of %d nodes in one process, for experiments\n",
		vegadb.Build(), len(cluster.Nodes()))
	for _, node := range cluster.Nodes() {
		fmt.Fprintf(w, "  %-8s %s", node.Facts().Node.Name, node.Addr())
		if a := node.RedisClusterAddr(); a != "" {
			fmt.Fprintf(w, ", Redis Cluster %s", a)
		}
		if a := node.AdminAddr(); a != "" {
			fmt.Fprintf(w, ", %s%s", c.AdminScheme(), a)
		}
		fmt.Fprintf(w, ", peers %s\n", node.PeerAddr())
	}
	fmt.Fprintf(w, "  ports    any node's first port serves all keys\n")
	if keep {
		fmt.Fprintf(w, "  files    %s\n", c.DataDir)
	} else {
		fmt.Fprintf(w, "  files    temporary; use --data-dir to keep them\n")
	}
	replicas := min(c.Replicas, len(cluster.Nodes()))
	partitions := cluster.Nodes()[0].Facts().Node.Partitions
	if partitions > 1 {
		fmt.Fprintf(w, "  keys     spread over %d partitions, each on %d nodes\n", partitions, replicas)
	} else if c.Partitions == 0 {
		fmt.Fprintf(w, "  keys     in one partition, which is fastest; --dev 5 spreads them over the nodes\n")
	}
	fmt.Fprintf(w, "  promise  writes are on disk on %d of %d nodes before they are acknowledged (fsync %s)\n",
		replicas/2+1, replicas, c.Fsync)
	fmt.Fprintf(w, "Ready after %s.", elapsed.Round(time.Millisecond))
	client := writeExamples(w, cluster.Nodes()[0], true)
	if partitions > 1 {
		fmt.Fprintf(w, "To see how keys are distributed over the nodes:\n"+
			"  %s bench --records 10000 --duration 1s --keep\n  %s cluster partitions\n", client, client)
	}
}
