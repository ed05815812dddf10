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
	// Some defaults depend on how much memory the process may use.
	p.Table.Adjust = func(s *config.Router, from config.Origins) error {
		s.FitMemory(commandline.ProcessMemory(env.ReadFile), from)
		return nil
	}
	root := p.Root(func(_ *cobra.Command, s config.Router) error { return run(env, s) })
	root.AddCommand(p.Config(
		`Prints the settings that a router would use with the same flags, environment and configuration
file. The output is a configuration file that shows where each setting came from. No router is
started.`, ""), p.Version(""), p.Licenses())
	return p.Execute(root, env.Args)
}

// help returns the part of vega-router --help that is not generated from the settings.
func help() commandline.Help {
	return commandline.Help{
		Usage: `vega-router is a proxy for clients that have no cluster support. Clients speak RESP or the native
protocol to it as if it were a single server, and it forwards each request to the right node.

Usage:
  vega-router --cluster HOST:PORT[,HOST:PORT] [settings]
  vega-router COMMAND [arguments]     see vega-router COMMAND --help
`,
		Examples: `  vega-router --cluster 127.0.0.1:8342                       then: redis-cli -p 8350
  vega-router --cluster 10.0.0.1:8342,10.0.0.2:8342 --addr 0.0.0.0:8350 \
    --cluster-tls-ca /etc/vegadb/nodes.crt \
    --cluster-user router --cluster-password-file /etc/vegadb/router.password
  vega-router --config /etc/vegadb/vega-router.toml          settings from a file
  VEGA_ROUTER_CLUSTER=10.0.0.1:8342 vega-router              settings from the environment

Every setting can be given as a flag, in the configuration file (request-timeout = "2s"), or as an
environment variable (VEGA_ROUTER_REQUEST_TIMEOUT=2s). Flags override variables, which override the
file.
`,
	}
}
