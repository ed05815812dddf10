package clientcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// This file implements the follow command, which migrates a live Redis or Valkey server (the
// source, or "old server") to VegaDB. One long-running process replicates the data. A second
// invocation then either compares both sides (--verify) or performs the switchover (--switch). If
// the source is another VegaDB cluster, the work is done in standby.go.

// bindSourceFlags defines the TLS flags for the connection to the source, the server that data is
// copied from.
func (c *connectionSettings) bindSourceFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.caFile, "source-ca", "", "verify the old server with the CA certificates in `FILE` (PEM)")
	f.StringVar(&c.certFile, "source-cert", "", "client certificate `FILE` for the old server (PEM)")
	f.StringVar(&c.keyFile, "source-key", "", "private key `FILE` for that certificate (PEM)")
}

// source parses the URL of the old server. The password may also be given in REDISCLI_AUTH, where
// other users of the machine cannot see it.
func (a *app) source(text string, flags *connectionSettings) (server redis.Server, err error) {
	if server, err = redis.ParseURL(text); err != nil {
		return server, usageError{err}
	}
	if server.Password == "" {
		server.Password = a.Getenv("REDISCLI_AUTH")
	}
	config, err := flags.tls()
	server.TLS = cmp.Or(config, server.TLS)
	return server, err
}

// redisNode returns the parameters for connecting to a VegaDB node over RESP.
func (a *app) redisNode() (s redis.Server, err error) {
	o, err := a.options(a.timeout)
	if err != nil {
		return s, err
	}
	return redisServer(o, o.Addresses[0]), nil
}

func (a *app) followCommand() *cobra.Command {
	var source connectionSettings
	var replace, doSwitch, verify bool
	var switchOpts follow.SwitchOptions
	var sample int
	cmd := &cobra.Command{
		Use:   "follow URL",
		Short: "Continuously replicate a running Redis, Valkey or VegaDB",
		Long: `Copy all data from a running Redis or Valkey server to VegaDB, and then replicate its writes
until you press Ctrl-C or switch over. The old server sees an ordinary replica, and its clients
are not affected. URL has the form redis://user:password@host:port, or rediss:// for TLS. You can
also put the password in REDISCLI_AUTH. For a cluster, the address of any one node is enough.

Replication survives a restart of either side. If you run the command again, it resumes where it
left off, provided that the old server still has the missing writes. Otherwise it copies
everything again.

To switch over, leave the first vega-client running and start a second one with the same URL and
--switch. The second command:

  1. compares the keys of every database, and the function libraries,
  2. pauses writes on the old server (or on its primary, if it is a replica),
  3. waits until VegaDB has caught up, and
  4. makes the old server reject writes, so that none can be lost, and stops the replication.

If anything is missing or different, it lists that data and changes nothing, unless you add --force.

With a URL of the form vega://user:password@host:port, the source is another VegaDB cluster, and
this cluster becomes its standby. A standby rejects writes and exposes only complete transactions.
You must be an administrator of both clusters. --switch swaps their roles; if the source is lost,
use vega-client promote instead. With --json, the replication lag is printed every second.`,
		Example: `  vega-client follow redis://old:6379
  vega-client follow redis://old:6379 --verify
  vega-client follow redis://old:6379 --switch
  vega-client --addr standby:8342 follow vega://first:8342`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if switchOpts.Force && !doSwitch {
				return usagef("--force needs --switch")
			}
			if sample < 0 {
				return usagef("--sample must not be negative")
			}
			if strings.HasPrefix(args[0], "vega://") {
				if verify || switchOpts.Force {
					return usagef("--verify and --force apply only to a Redis or Valkey source")
				}
				from, to, err := a.openBoth(ctx, args[0], &source)
				if err != nil {
					return err
				}
				defer from.Close()
				if doSwitch {
					return a.switchClusters(ctx, from, to, switchOpts.Pause)
				}
				return a.followCluster(ctx, from, to, replace)
			}
			server, err := a.source(args[0], &source)
			if err != nil {
				return err
			}
			target, err := a.redisNode()
			if err != nil {
				return err
			}
			shards, err := follow.Shards(ctx, server)
			if err != nil {
				return err
			}
			switch {
			case doSwitch:
				if cmd.Flags().Changed("sample") {
					switchOpts.Sample = sample
				}
				return a.switchOver(ctx, shards, target, switchOpts)
			case verify:
				return a.compare(ctx, shards, target, sample)
			}
			return a.follow(ctx, server, shards, target, replace)
		},
	}
	source.bindSourceFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&replace, "replace", false, "delete all data in VegaDB before the initial copy")
	f.BoolVar(&doSwitch, "switch", false,
		"switch over: wait until VegaDB has every write, make the old server reject writes, and stop following")
	f.BoolVar(&switchOpts.Force, "force", false,
		"switch over even if data is missing or different, or the old server cannot be made to reject writes")
	f.DurationVar(&switchOpts.Pause, "pause", 10*time.Second,
		"maximum `TIME` for which --switch pauses writes on the old server")
	f.BoolVar(&verify, "verify", false, "compare the keys and function libraries on both sides instead of following")
	f.IntVar(&sample, "sample", 10000, "compare up to `N` keys; 0 compares all keys, as --switch does by default")
	exclusive(cmd, "switch", "verify", "replace")
	return cmd
}

// follow replicates the shards of the source server to the target until the switchover.
func (a *app) follow(ctx context.Context, source redis.Server, shards []follow.Shard, target redis.Server,
	replace bool) error {
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	line := a.statusLine()
	m := follow.Migration{Options: follow.Options{
		Source: source, Target: target, Client: db, Replace: replace,
		Load: loader.LoadOptions{Store: loader.StoreIn(db, false), Concurrency: 8},
		Logf: line.notef,
	}}
	stop := line.update(func(time.Duration) string { return followText(m.Followers()) })
	err = m.Run(ctx, shards)
	stop()
	if err == nil {
		line.notef("stopped following because the switchover is complete")
	}
	return err
}

// followText summarizes the combined progress of all followers, one per shard, for the status line.
func followText(all []*follow.Follower) string {
	var sum follow.Status
	if len(all) > 0 {
		sum.Phase = follow.Following
	}
	records := int64(0)
	for _, f := range all {
		s := f.Status()
		// The phases are ordered, and the slowest shard determines the overall phase.
		sum.Phase = min(sum.Phase, s.Phase)
		sum.Commands += s.Commands
		sum.Behind += s.Behind
		sum.Lag = max(sum.Lag, s.Lag)
		sum.Read += s.Read
		records += f.Progress.Loaded.Load()
	}
	switch sum.Phase {
	case follow.Connecting:
		return "waiting for the old server"
	case follow.Copying:
		return fmt.Sprintf("copying: %s keys, %s read", status.Thousands(records), status.ByteSize(sum.Read))
	}
	return fmt.Sprintf("following: %s commands, %s behind (%v)",
		status.Thousands(sum.Commands), status.ByteSize(sum.Behind), sum.Lag.Round(100*time.Millisecond))
}

// maxDifferencesShown limits the differences that --switch and --verify print.
const maxDifferencesShown = 20

// switchOver performs the switchover for a replication that another vega-client process is running.
func (a *app) switchOver(ctx context.Context, shards []follow.Shard, target redis.Server,
	o follow.SwitchOptions) error {
	line := a.statusLine()
	o.Progress = func(n int64) { line.show(status.Thousands(n) + " keys compared") }
	r, err := follow.Switch(ctx, shards, target, o)
	line.erase()
	a.printMissing(r.Missing)
	for _, difference := range r.Different[:min(maxDifferencesShown, len(r.Different))] {
		a.printf("different: %s\n", difference)
	}
	if rest := len(r.Different) - maxDifferencesShown; rest > 0 {
		a.printf("different: %d more\n", rest)
	}
	switch {
	case errors.Is(err, follow.ErrDifferent):
		return rejected(err.Error()+", so nothing was changed",
			"correct the data above in VegaDB, or write it again on the old server; to switch anyway, use --force")
	case errors.Is(err, follow.ErrMissing):
		return rejected(err.Error()+", so nothing was changed",
			"delete the affected keys, or raise VegaDB's limits and restart follow; to switch without this "+
				"data, use --force")
	case errors.Is(err, follow.ErrNoFence):
		return rejected(err.Error(), "stop the applications that write to the old server, then use --force")
	case err != nil:
		return err
	}
	old := r.Fences[0].Address
	verdict := "VegaDB has every write of " + old
	if len(r.Missing)+len(r.Different) > 0 {
		verdict = "VegaDB has replaced " + old + " WITHOUT the data above"
	}
	a.printf(`%s. Writes were paused for %v.
Keys compared: %s. Function libraries compared: %d.

Now change the address in your applications:
  %s  →  %s

`, verdict, r.Paused.Round(time.Millisecond), status.Thousands(r.Keys), r.Libraries, old, target.Address)
	if db, err := a.db(ctx); err == nil { // the advice is optional, and the switchover has succeeded
		topology, _ := db.Topology(ctx)
		a.print(addressAdvice(topology.Nodes, target.Address))
	}
	for _, fence := range r.Fences {
		a.printFence(fence)
	}
	return nil
}

// addressAdvice explains how to avoid depending on a single address. It returns "" for a standalone
// node, and for a router, which appears as one node.
func addressAdvice(nodes []client.TopologyNode, used string) string {
	if len(nodes) < 2 {
		return ""
	}
	var addresses []string
	for _, n := range nodes {
		addresses = append(addresses, n.Address)
	}
	return fmt.Sprintf(`An application that knows only %s fails when that node does. Use the address of
a vega-router, or of a load balancer or DNS name that covers all nodes:
  %s

`, used, strings.Join(addresses, "\n  "))
}

func (a *app) printMissing(missing []follow.Omission) {
	for _, omission := range missing {
		a.printf("missing: %v\n", omission)
	}
}

// printFence tells the user whether an old primary has been fenced, meaning that it now rejects
// writes, and how the fence can be lifted.
func (a *app) printFence(f *follow.Fence) {
	if f.Err != nil {
		a.printf("%s still accepts writes, which will not reach VegaDB (%v): stop the applications that use it.\n",
			f.Address, f.Err)
		return
	}
	a.printf("%s now rejects writes with the error NOREPLICAS. To allow writes again, run:\n", f.Address)
	for _, setting := range f.Undo {
		a.printf("  redis-cli -u redis://%s config set %s %s\n", f.Address, setting[0], setting[1])
	}
	a.print("Restarting that server also allows writes again, unless you send it CONFIG REWRITE.\n")
	if f.Replicas {
		a.print("The same goes for a failover to one of its replicas: stop them, or set " +
			"min-replicas-to-write there too.\n")
	}
}

// compare implements --verify. It compares up to sample keys between the source and the target, and
// prints the differences.
func (a *app) compare(ctx context.Context, shards []follow.Shard, target redis.Server, sample int) error {
	line := a.statusLine()
	r, err := follow.Compare(ctx, shards, target, sample, func(n int64) {
		line.show(status.Thousands(n) + " keys compared")
	})
	line.erase()
	for _, d := range r.Differences[:min(maxDifferencesShown, len(r.Differences))] {
		a.printf("%v\n", d)
	}
	for _, difference := range r.DifferentLibraries {
		a.printf("%s\n", difference)
	}
	a.printMissing(r.Missing)
	if err != nil {
		return err
	}
	if r.Busy > 0 {
		a.printf("%s not compared because of constant writes on the old server\n",
			countOf(r.Busy, "key"))
	}
	if len(r.Missing) > 0 {
		return checkFailed("follow has skipped some data",
			"delete the affected keys, or raise VegaDB's limits and restart follow")
	}
	if n := len(r.Differences); n > 0 {
		return checkFailed(
			fmt.Sprintf("different: %s of %s", countOf(n, "key"), status.Thousands(r.Keys)),
			"run follow until VegaDB has caught up with the old server, or load the data again",
		)
	}
	if len(r.DifferentLibraries) > 0 {
		return checkFailed("the function libraries are different",
			"restart follow, which copies them again and says why if VegaDB rejects one")
	}
	a.printf("%s compared: all are equal\n", countOf(r.Keys, "key"))
	return nil
}
