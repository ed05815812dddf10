package servercmd

import (
	"fmt"
	"io"
	"net"
	"time"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
)

// writeBanner prints the startup banner, a short summary of the server's addresses and main
// settings.
func writeBanner(w io.Writer, c config.Server, node Node) {
	fmt.Fprintf(w, "VegaDB %s\n", vegadb.Build())
	overTLS := c.ClientTLS()
	fmt.Fprintf(w, "  data     %s (native protocol and RESP%s)\n", node.Addr(), overTLS)
	if a := node.TLSAddr(); a != "" {
		fmt.Fprintf(w, "  tls      %s (native protocol and RESP, over TLS)\n", a)
	}
	if a := node.RedisClusterAddr(); a != "" {
		fmt.Fprintf(w, "  cluster  %s (RESP%s, only for Redis Cluster clients)\n", a, overTLS)
	}
	if c.UnixSocket != "" {
		fmt.Fprintf(w, "  socket   %s\n", c.UnixSocket)
	}
	if a := node.AdminAddr(); a != "" {
		fmt.Fprintf(w, "  console  %s%s (also /metrics and /readyz)\n", c.AdminScheme(), a)
	}
	if peers := node.PeerAddr(); peers != "" {
		fmt.Fprintf(w, "  peers    %s", peers)
		if c.Join != "" {
			fmt.Fprintf(w, ", joining the cluster at %s", c.Join)
		} else {
			fmt.Fprintf(w, "; other nodes join with --join %s", peers)
			if c.ClusterSecretFile != "" {
				fmt.Fprintf(w, " and a copy of %s", c.ClusterSecretFile)
			}
		}
		fmt.Fprintln(w)
	}
	if c.InMemory {
		fmt.Fprintf(w, "  promise  none: all data is lost when the server exits (in-memory)\n")
	} else {
		fmt.Fprintf(w, "  files    %s\n", c.DataDir)
		fmt.Fprintf(w, "  promise  %s (fsync %s)\n", durabilityGuarantee(c.Fsync), c.Fsync)
	}
}

// durabilityGuarantee describes, for the banner, how durable writes are under the given fsync
// policy.
func durabilityGuarantee(fsync string) string {
	switch fsync {
	case config.FsyncAlways:
		return "writes are on disk before they are acknowledged"
	case config.FsyncEverySec:
		return "writes reach the disk within a second; a power failure may lose the last second"
	default:
		return "the operating system decides when writes reach the disk; a power failure may lose recent writes"
	}
}

// writeReady announces that the node has finished loading its data. If clients can connect without
// a password or TLS, it also suggests commands to try.
func writeReady(w io.Writer, c config.Server, node Node, elapsed time.Duration) {
	facts := node.Facts()
	inCluster := facts.Cluster != nil && len(facts.Cluster.Members) > 1
	// The "users" line is omitted in the default setup, where local clients connect without a
	// password.
	users, open := node.Users()
	switch {
	case open && c.AllowNoAuth:
		users += "; also open to other machines (allow-no-auth)"
	case open && c.Unprotected() && !c.ExpectsPasswords():
		users += "; also open to other machines (protected-mode no)"
	}
	if !open || c.HasPasswords() || c.AllowNoAuth || c.Unprotected() {
		fmt.Fprintf(w, "  users    %s\n", users)
	}
	if facts.State.Reason != "" {
		fmt.Fprintf(w, "The data is loaded, but the node is not ready: %s\n", facts.State.Reason)
		return
	}
	if inCluster {
		// A node holds at most one replica of a partition, so a small cluster has fewer replicas
		// than configured.
		replicas := min(facts.Cluster.Replicas, len(facts.Cluster.Members))
		fmt.Fprintf(w,
			"Ready after %s: %s is one of %d nodes in the cluster. A write is acknowledged once %d of the "+
				"%d replicas of its partition have it.",
			elapsed.Round(time.Millisecond), facts.Cluster.NameOf(facts.Node.NodeID), len(facts.Cluster.Members),
			replicas/2+1, replicas)
	} else {
		fmt.Fprintf(w, "Ready after %s with %s in %s.", elapsed.Round(time.Millisecond),
			status.CountOf(facts.Node.Keys, "key"), status.CountOf(facts.Node.Partitions, "partition"))
	}
	if !open || c.AddrRequiresTLS() {
		fmt.Fprint(w, " Press Ctrl-C to stop.\n")
		return
	}
	writeExamples(w, node.Addr(), inCluster)
}

// writeExamples prints example commands for the server at addr. It returns the vega-client
// invocation that connects to that server, so that the caller can print further examples.
func writeExamples(w io.Writer, addr string, inCluster bool) (client string) {
	host, port, _ := net.SplitHostPort(addr) // a listening address is always valid
	fmt.Fprint(w, " Press Ctrl-C to stop. Commands to try:\n")
	client = "vega-client"
	redis := "redis-cli -p " + port
	if addr != config.Default().Addr {
		client += " --addr " + addr
	}
	if ip := net.ParseIP(host); ip != nil && !ip.IsLoopback() && !ip.IsUnspecified() {
		redis += " -h " + host
	}
	if inCluster {
		fmt.Fprintf(w, "  %s cluster status\n", client)
	}
	fmt.Fprintf(w, "  %s set greeting hello\n  %s get greeting\n", client, redis)
	return client
}
