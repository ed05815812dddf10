package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/tools/follow"
	"github.com/prakashpandey/vegadb/internal/tools/loader"
	"github.com/prakashpandey/vegadb/internal/tools/redis"
)

// sourceFlags are how to reach the old server.
type sourceFlags struct{ files connection }

func (s *sourceFlags) bind(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.files.caFile, "source-ca", "", "CA certificates of the old server, in `FILE` (PEM)")
	f.StringVar(&s.files.certFile, "source-cert", "", "client certificate `FILE` for the old server (PEM)")
	f.StringVar(&s.files.keyFile, "source-key", "", "key `FILE` of that certificate (PEM)")
}

// server reads the address of the old server. Its password can also be in REDISCLI_AUTH, which other users do not see.
func (a *app) source(text string, s *sourceFlags) (server redis.Server, err error) {
	if server, err = redis.ParseURL(text); err != nil {
		return server, &usageError{err: err}
	}
	if server.Password == "" {
		server.Password = a.env.Getenv("REDISCLI_AUTH")
	}
	config, err := s.files.tls()
	if err != nil {
		return server, err
	}
	if config != nil {
		server.TLS = config
	}
	return server, nil
}

// redisNode returns how to reach a node of VegaDB with Redis's protocol.
func (a *app) redisNode() (s redis.Server, err error) {
	o, err := a.session.options(a.timeout)
	if err == nil {
		s = redis.Server{Address: o.Addresses[0], Username: o.Username, Password: o.Password, TLS: o.TLS, Timeout: o.Timeout}
	}
	return s, err
}

// redisTarget returns how to reach VegaDB with Redis's protocol: in a cluster through a proxy port.
func (a *app) redisTarget(ctx context.Context) (redis.Server, error) {
	s, err := a.redisNode()
	if err != nil {
		return s, err
	}
	c, err := s.Dial(ctx)
	if err != nil {
		return s, err
	}
	defer c.Close()
	info, err := c.Do("INFO", "cluster")
	if err != nil || !strings.Contains(string(info.Bulk), "cluster_enabled:1") {
		return s, err
	}
	proxy, err := c.Do("SENTINEL", "get-master-addr-by-name", "mymaster")
	if err != nil || len(proxy.Elements) != 2 {
		return s, errors.Join(fmt.Errorf("%s has no proxy port: use the address of a vega-router as --addr", s.Address), err)
	}
	s.Address = net.JoinHostPort(string(proxy.Elements[0].Bulk), string(proxy.Elements[1].Bulk))
	return s, nil
}

func (a *app) followCommand() *cobra.Command {
	var source sourceFlags
	var replace, change, verify bool
	var pause time.Duration
	var sample int
	cmd := &cobra.Command{
		Use:   "follow URL",
		Short: "Copy a running Redis or Valkey and all its writes",
		Long: `Copy all data of a running Redis or Valkey to VegaDB, and then repeat each of its writes, until
Ctrl-C or the switch-over. The old server sees a replica; nothing changes for its clients. URL is
redis://user:password@host:port, or rediss:// with TLS; the password can also be in the variable
REDISCLI_AUTH. Of a cluster, the address of one node is enough.

If either side restarts, following goes on. A new run continues where the last one has ended,
if the old server still has the writes since then; otherwise everything is copied anew.

The switch-over, with the same URL while another vega-client follows:

  1. pauses the writes of the old server's clients,
  2. waits until VegaDB has everything, and ends following,
  3. lets the old server refuse writes, so that none can get lost.`,
		Example: `  vega-client follow redis://old:6379
  vega-client follow redis://old:6379 --verify
  vega-client follow redis://old:6379 --switch`,
		Args: exactly("URL"),
		RunE: func(cmd *cobra.Command, args []string) error {
			server, err := a.source(args[0], &source)
			if err != nil {
				return err
			}
			target, err := a.redisTarget(cmd.Context())
			if err != nil {
				return err
			}
			shards, err := follow.Shards(cmd.Context(), server)
			if err != nil {
				return err
			}
			switch {
			case change:
				return a.switchOver(cmd.Context(), shards, target, pause)
			case verify:
				return a.compare(cmd.Context(), shards, target, sample)
			}
			return a.follow(cmd.Context(), shards, target, replace)
		},
	}
	source.bind(cmd)
	f := cmd.Flags()
	f.BoolVar(&replace, "replace", false, "delete what VegaDB has before the first copy")
	f.BoolVar(&change, "switch", false, "end following when VegaDB has every write, and let the old server refuse further ones")
	f.DurationVar(&pause, "pause", 10*time.Second, "longest `TIME` for which --switch stops the writes of the old server's clients")
	f.BoolVar(&verify, "verify", false, "compare keys on both sides instead of following")
	f.IntVar(&sample, "sample", 10000, "compare up to `N` keys; 0: all, and find keys that only VegaDB has")
	exclusive(cmd, "switch", "verify", "replace")
	return cmd
}

// follow follows all shards until one of them ends.
func (a *app) follow(ctx context.Context, shards []follow.Shard, target redis.Server, replace bool) error {
	db, err := a.db(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	line := a.statusLine()
	var all []*follow.Follower
	var work, watches sync.WaitGroup
	if replace && len(shards) > 1 {
		started, err := follow.Started(ctx, shards, target)
		if err == nil && !started {
			err = db.Flush(ctx)
		}
		if err != nil {
			return err
		}
	}
	for _, shard := range shards {
		f := follow.New(follow.Options{
			Source: shard.Server, Target: target, Client: db, Replace: replace, Slots: shard.Slots,
			Load: loader.LoadOptions{Store: loader.StoreIn(db, false), Retry: loader.Retry, Concurrency: 8},
			Tell: func(format string, args ...any) {
				line.println(shard.Server.Address + ": " + fmt.Sprintf(format, args...))
			},
		})
		all = append(all, f)
		watches.Go(func() { f.Watch(ctx) })
		work.Go(func() {
			if err := f.Run(ctx); !errors.Is(err, follow.ErrSwitched) { // a switch-over ends each of them
				cancel(err)
			}
		})
	}
	stop := every(200*time.Millisecond, func() { line.show(followText(all)) })
	work.Wait()
	err = context.Cause(ctx)
	cancel(nil)
	watches.Wait()
	stop()
	line.wipe()
	if err == nil {
		line.println("the switch-over has ended following")
	}
	return err
}

// followText describes how far the followers are together.
func followText(all []*follow.Follower) string {
	var sum follow.Status
	sum.Phase = follow.Following
	records := int64(0)
	for _, f := range all {
		s := f.Status()
		sum.Phase = min(sum.Phase, s.Phase)
		sum.Commands += s.Commands
		sum.Behind += s.Behind
		sum.Lag = max(sum.Lag, s.Lag)
		sum.Size, sum.Read = sum.Size+s.Size, sum.Read+s.Read
		records += f.Progress.Loaded.Load()
	}
	switch sum.Phase {
	case follow.Connecting:
		return "waiting for the old server"
	case follow.Copying:
		return fmt.Sprintf("copying: %s keys, %s read", thousands(records), byteSize(float64(sum.Read)))
	}
	return fmt.Sprintf("following: %s commands, %s behind (%v)", thousands(sum.Commands), byteSize(float64(sum.Behind)), sum.Lag.Round(100*time.Millisecond))
}

// switchOver ends the following of another vega-client.
func (a *app) switchOver(ctx context.Context, shards []follow.Shard, target redis.Server, pause time.Duration) error {
	r, err := follow.Switch(ctx, shards, target, pause)
	if err != nil {
		return err
	}
	old := shards[0].Server.Address
	fmt.Fprintf(a.env.Out, `VegaDB has every write of %s. Its clients could not write for %v.

Now change the address in your applications:
  %s  →  %s

`, old, r.Paused.Round(time.Millisecond), old, target.Address)
	if len(r.Open) == 0 {
		fmt.Fprintf(a.env.Out, "%s refuses writes from now on, with the error NOREPLICAS. To take them again:\n  redis-cli -u redis://%s config set min-replicas-to-write 0\n", old, old)
	}
	for address, err := range r.Open {
		fmt.Fprintf(a.env.Out, "%s still accepts writes, which VegaDB does not get (%v): stop the applications that use it.\n", address, err)
	}
	return nil
}

// compare compares keys on both sides.
func (a *app) compare(ctx context.Context, shards []follow.Shard, target redis.Server, sample int) error {
	line := a.statusLine()
	r, err := follow.Compare(ctx, shards, target, sample, func(n int64) { line.show(thousands(n) + " keys compared") })
	line.wipe()
	const most = 20
	for _, d := range r.Differences[:min(most, len(r.Differences))] {
		fmt.Fprintf(a.env.Out, "database %d, %q: %s\n", d.Database, d.Key, d.What)
	}
	if err != nil {
		return err
	}
	if n := len(r.Differences); n > 0 {
		return &checkError{text: fmt.Sprintf("different: %s of %s", countOf(n, "key"), thousands(r.Keys)), hint: "follow the old server until its writes are here, or load it again"}
	}
	fmt.Fprintf(a.env.Out, "%s compared: all are equal\n", countOf(int(r.Keys), "key"))
	return nil
}
