package clientcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// bindSourceFlags defines the TLS flags for the connection to the source, the server that data is
// copied from.
func (c *connection) bindSourceFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&c.caFile, "source-ca", "", "CA certificates of the old server, in `FILE` (PEM)")
	f.StringVar(&c.certFile, "source-cert", "", "client certificate `FILE` for the old server (PEM)")
	f.StringVar(&c.keyFile, "source-key", "", "key `FILE` of that certificate (PEM)")
}

// source parses the URL of the old server. The password may also be given in REDISCLI_AUTH, where
// other users of the machine cannot see it.
func (a *app) source(text string, flags *connection) (server redis.Server, err error) {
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
	var source connection
	var replace, change, verify bool
	var switching follow.SwitchOptions
	var sample int
	cmd := &cobra.Command{
		Use:   "follow URL",
		Short: "Copy a running Redis, Valkey or VegaDB and all its writes",
		Long: `Copy all data of a running Redis or Valkey to VegaDB, and then repeat each of its writes, until
Ctrl-C or the switch-over. The old server sees a replica; nothing changes for its clients. URL is
redis://user:password@host:port, or rediss:// with TLS; the password can also be in the variable
REDISCLI_AUTH. Of a cluster, the address of one node is enough.

If either side restarts, following goes on. A new run continues where the last one has ended,
if the old server still has the writes since then; otherwise everything is copied again.

The switch-over, with the same URL while another vega-client follows:

  1. pauses the writes at the old server, or at its primary if it is a replica,
  2. waits until VegaDB has everything,
  3. lets the old server refuse writes, so that none can get lost, and ends following.

If keys or commands were left out, it names them and changes nothing, unless --force is given.

With vega://user:password@host:port the source is another VegaDB, and this one becomes its standby:
it refuses writes, and shows only whole transactions. Both users must be administrators. --switch
exchanges the roles; if the source is lost, use vega-client promote. --json prints the lag each second.`,
		Example: `  vega-client follow redis://old:6379
  vega-client follow redis://old:6379 --verify
  vega-client follow redis://old:6379 --switch
  vega-client --addr standby:8342 follow vega://first:8342`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			if switching.Force && !change {
				return usagef("--force needs --switch")
			}
			if strings.HasPrefix(args[0], "vega://") {
				if verify || switching.Force {
					return usagef("--verify and --force are for a Redis or Valkey")
				}
				from, to, err := a.openBoth(ctx, args[0], &source)
				if err != nil {
					return err
				}
				defer from.Close()
				if change {
					return a.switchClusters(ctx, from, to, switching.Pause)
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
			case change:
				return a.switchOver(ctx, shards, target, switching)
			case verify:
				return a.compare(ctx, shards, target, sample)
			}
			return a.follow(ctx, server, shards, target, replace)
		},
	}
	source.bindSourceFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&replace, "replace", false, "delete what VegaDB has before the first copy")
	f.BoolVar(&change, "switch", false,
		"end following when VegaDB has every write, and let the old server refuse further ones")
	f.BoolVar(&switching.Force, "force", false,
		"switch although data is missing, or the old server cannot be told to refuse writes")
	f.DurationVar(&switching.Pause, "pause", 10*time.Second,
		"longest `TIME` for which --switch stops the writes of the old server's clients")
	f.BoolVar(&verify, "verify", false, "compare keys on both sides instead of following")
	f.IntVar(&sample, "sample", 10000, "compare up to `N` keys; 0: all, and find keys that only VegaDB has")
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
		Tell: line.notef,
	}}
	stop := line.update(func(time.Duration) string { return followText(m.Followers()) })
	err = m.Run(ctx, shards)
	stop()
	if err == nil {
		line.notef("the switch-over has ended following")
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
		return fmt.Sprintf("copying: %s keys, %s read", status.Thousands(records), byteSize(sum.Read))
	}
	return fmt.Sprintf("following: %s commands, %s behind (%v)",
		status.Thousands(sum.Commands), byteSize(sum.Behind), sum.Lag.Round(100*time.Millisecond))
}

// switchOver performs the switchover for a replication that another vega-client process is running.
func (a *app) switchOver(ctx context.Context, shards []follow.Shard, target redis.Server,
	o follow.SwitchOptions) error {
	r, err := follow.Switch(ctx, shards, target, o)
	a.printMissing(r.Missing)
	switch {
	case errors.Is(err, follow.ErrMissing):
		return refused(err.Error()+", so nothing was changed",
			"delete such keys, or raise VegaDB's limits and restart follow; --force switches without the data")
	case errors.Is(err, follow.ErrNoFence):
		return refused(err.Error(), "stop the programs that write, and use --force")
	case err != nil:
		return err
	}
	old := r.Fences[0].Address
	verdict := "VegaDB has every write of " + old
	if len(r.Missing) > 0 {
		verdict = "VegaDB has replaced " + old + " WITHOUT the data above"
	}
	a.printf(`%s. Its clients could not write for %v.

Now change the address in your applications:
  %s  →  %s

`, verdict, r.Paused.Round(time.Millisecond), old, target.Address)
	for _, fence := range r.Fences {
		a.printFence(fence)
	}
	return nil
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
		a.printf("%s still accepts writes, which VegaDB does not get (%v): stop the applications that "+
			"use it.\n", f.Address, f.Err)
		return
	}
	a.printf("%s refuses writes from now on, with the error NOREPLICAS. To take them again:\n", f.Address)
	for _, setting := range f.Undo {
		a.printf("  redis-cli -u redis://%s config set %s %s\n", f.Address, setting[0], setting[1])
	}
	a.print("A restart of that server also lifts the fence, unless you send it CONFIG REWRITE.\n")
	if f.Replicas {
		a.print("So does a failover to one of its replicas: stop them, or set min-replicas-to-write there, too.\n")
	}
}

// compare implements --verify. It compares up to sample keys between the source and the target, and
// prints the differences.
func (a *app) compare(ctx context.Context, shards []follow.Shard, target redis.Server, sample int) error {
	line := a.statusLine()
	r, err := follow.Compare(ctx, shards, target, sample, func(n int64) {
		line.show(status.Thousands(n) + " keys compared")
	})
	line.wipe()
	const most = 20
	for _, d := range r.Differences[:min(most, len(r.Differences))] {
		a.printf("database %d, %q: %s\n", d.Database, d.Key, d.What)
	}
	a.printMissing(r.Missing)
	if err != nil {
		return err
	}
	if r.Busy > 0 {
		a.printf("%s not compared: the old server writes them all the time\n",
			countOf(r.Busy, "key"))
	}
	if len(r.Missing) > 0 {
		return checkFailed("follow has left data out",
			"delete such keys, or raise VegaDB's limits and restart follow")
	}
	if n := len(r.Differences); n > 0 {
		return checkFailed(
			fmt.Sprintf("different: %s of %s", countOf(n, "key"), status.Thousands(r.Keys)),
			"follow the old server until its writes are here, or load it again",
		)
	}
	a.printf("%s compared: all are equal\n", countOf(r.Keys, "key"))
	return nil
}
