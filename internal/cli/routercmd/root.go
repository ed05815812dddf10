package routercmd

import (
	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cli/commandline"
)

// Run runs the command in env.Args and returns the exit code.
func Run(env *Env) int {
	p := &commandline.Program[config.Router]{
		Table:   config.RouterTable(),
		Short:   "a proxy to a VegaDB cluster for clients without cluster support",
		Help:    help(),
		Process: env.Process,
	}
	p.Table.Adjust = func(s *config.Router, from config.Origins) error {
		s.FitMemory(commandline.ProcessMemory(env.ReadFile), from)
		return nil
	}
	root := p.Root(func(_ *cobra.Command, s config.Router) error { return run(env, s) })
	root.AddCommand(p.Config(
		`Prints the settings that a router with the same flags, environment and file would use. The output is a
configuration file, and says where each setting comes from. No router is started.`, ""), p.Version(""), p.Licenses())
	return p.Execute(root, env.Args)
}

// help returns the part of vega-router --help that is not generated from the settings.
func help() commandline.Help {
	return commandline.Help{
		Usage: `vega-router is a proxy for clients that cannot use a cluster by themselves. They speak RESP or the native
protocol to it, as to a single server, and it sends each request to the right node.

Usage:
  vega-router --cluster HOST:PORT[,HOST:PORT] [settings]
  vega-router COMMAND [arguments]     see vega-router COMMAND --help
`,
		Examples: `  vega-router --cluster 127.0.0.1:8342                       then: redis-cli -p 8350
  vega-router --cluster 10.0.0.1:8342,10.0.0.2:8342 --addr 0.0.0.0:8350 --cluster-tls-ca /etc/vegadb/nodes.crt \
    --cluster-user router --cluster-password-file /etc/vegadb/router.password
  vega-router --config /etc/vegadb/vega-router.toml          settings from a file
  VEGA_ROUTER_CLUSTER=10.0.0.1:8342 vega-router              settings from the environment

Every setting below can be a flag, a line of the file (request-timeout = "2s") or a
variable (VEGA_ROUTER_REQUEST_TIMEOUT=2s); a flag overrides a variable, and a variable overrides the file.
`,
	}
}
