package servercmd

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
	rediscmd "github.com/prakashpandey/vegadb/internal/server/redis"
)

// Run runs the command in env.Args and returns the exit code.
func Run(env *Env) int {
	p := &commandline.Program[config.Server]{
		Table:   config.ServerTable(),
		Short:   "a node of VegaDB, the durable in-memory key-value store",
		Help:    help(),
		Process: env.Process,
	}
	var dev devOptions
	var importPath, timeline *string
	redis := &redisStart{env: env}
	p.Table.Adjust = func(c *config.Server, from config.Origins) error {
		memory := commandline.ProcessMemory(env.ReadFile)
		// This runs first, so that the Redis settings raise the buffer limits only as far as
		// necessary.
		c.FitBuffers(memory, from)
		if err := redis.adjust(c, from); err != nil {
			return err
		}
		c.FitMemory(memory, from)
		return nil
	}
	root := p.Root(func(cmd *cobra.Command, c config.Server) error {
		if err := redis.review(&c, *importPath); err != nil {
			return err
		}
		if cmd.Flags().Changed("dev") {
			if *importPath != "" {
				return errors.New(
					"--import cannot be combined with --dev; import into a single node, or load the file " +
						"with vega-client load")
			}
			// Use the directory as it was given, because it holds the nodes' directories and no
			// Redis files.
			c.DataDir = redis.volume.dir
			dev.keep = cmd.Flags().Changed("data-dir") || redis.result.Dir != ""
			return runDev(env, c, dev)
		}
		if dev.router {
			return errors.New("--router requires --dev; for any other cluster, run vega-router")
		}
		// A standalone Redis listens on only one port. A firewall that was set up for it would not
		// cover the port for Redis Cluster clients, and another server may need that port.
		if redis.asRedis() && !c.HasPeers() && p.Origins["redis-cluster-addr"] == config.FromDefault {
			c.RedisClusterAddr = config.RedisClusterNone
		}
		cfg := vegadb.Config{Settings: c, Import: *importPath, ImportTimeline: *timeline}
		cfg.Logger, _ = commandline.NewLogger(env.Stderr, &c)
		file := p.Table.FilePath(cmd.Flags(), env.Environ)
		if err := redis.volume.plan(&cfg, p.Origins, redis.asRedis()); err != nil {
			return env.explainInService(err)
		}
		serverEnv := *env
		serverEnv.Launch = redis.launch
		return env.explainInService(runServer(&serverEnv, cfg, p.Origins, file, redis.result))
	})
	root.Flags().IntVar(&dev.nodes, "dev", 0,
		"run a cluster with this many nodes in this process, on loopback addresses")
	root.Flags().BoolVar(&dev.router, "router", false, "with --dev, also run a router")
	importPath = root.Flags().String("import", "",
		"start with the data from a backup, an archive, or a Redis or Valkey snapshot file: a path or s3://…")
	timeline = root.Flags().String("import-timeline", "", "the timeline to import, if the archive given to "+
		"--import has forked")
	// The container image passes the server's arguments to config to find the data directory.
	configCmd := newConfig(env, p, &redis.commandLine)
	configCmd.Flags().String("import", "", "ignored")
	configCmd.Flags().String("import-timeline", "", "ignored")
	root.AddCommand(newCheck(env), newRepair(env), newRecover(env),
		newHashPassword(env), newCerts(env), newHealth(env), configCmd,
		p.Version(fmt.Sprintf("cluster version %d", clusterversion.Newest)), p.Licenses())
	if env.hasRedisName() { // scripts look for "v="
		p.VersionLine = fmt.Sprintf("Redis server v=%s (vega-server %s)", rediscmd.Version, vegadb.Build())
	}
	return p.Execute(root, redis.split(root, env.Args))
}

// help returns the part of vega-server --help that is not generated from the settings.
func help() commandline.Help {
	return commandline.Help{
		Usage: `vega-server runs a node of VegaDB.

Usage:
  vega-server [settings]              run a node
  vega-server [redis.conf] [flags]    run a node with the command line of redis-server
  vega-server COMMAND [arguments]     see vega-server COMMAND --help
`,
		Examples: `  vega-server                                           durable, on loopback, data in ./vega-data
  vega-server --in-memory --addr 127.0.0.1:7000         a cache
  vega-server --fsync everysec --memory-limit 2GiB      faster, but the last second may be lost
  vega-server --config /etc/vegadb/vega-server.toml     settings from a file
  VEGA_LOG_FORMAT=json vega-server                      settings from the environment
  vega-server redis.conf --appendonly yes               replace Redis or Valkey, loading dump.rdb
  vega-server config --from redis.conf > vega.toml      convert a Redis or Valkey configuration
  vega-server --import /var/lib/redis/dump.rdb          start a new node from an RDB file
  vega-server --import s3://my-bucket/vegadb/monday     start a new node from a backup
  vega-server --dev 3                                   a three-node cluster in one process
  vega-server --dev 5 --router                          a sharded cluster with a router
  vega-server --peer-addr 10.0.0.2:8344 --join 10.0.0.1:8344 --cluster-secret-file secret …
                                                        add a node to a cluster

Every setting can be given as a flag, in the configuration file (memory-limit = "2GiB"), or as an
environment variable (VEGA_MEMORY_LIMIT=2GiB). Flags override variables, which override the file.
`,
		Flags: `  --dev n                             run an n-node cluster in this process, for experiments. It
                                      listens on loopback, starting at --addr. Data is temporary
                                      unless --data-dir is set
  --router                            with --dev, also run a router, 8 ports above --addr
  --import file                       load a Redis or Valkey snapshot at startup. The data directory
                                      must be new
  --import-timeline id                the timeline to import, if the archive given to --import has
                                      forked
`,
	}
}
