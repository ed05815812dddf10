package clientcmd

import (
	"net"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/tools/lead"
)

func (a *app) leadCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "lead HOST:PORT",
		Short: "Let a Redis or Valkey follow VegaDB",
		Long: `Listen on HOST:PORT for replicas: a Redis or Valkey that follows VegaDB gets all data, and then
every change, until Ctrl-C. So the old server stays in step after a move, and you can go back to it.

With the variable REDISCLI_AUTH, replicas need this password (masterauth). An address that other
machines reach needs one.`,
		Example: `  REDISCLI_AUTH=secret vega-client lead 10.0.0.5:6390
  redis-cli -h old config set masterauth secret
  redis-cli -h old replicaof 10.0.0.5 6390`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			password := a.Getenv("REDISCLI_AUTH")
			host, _, err := net.SplitHostPort(args[0])
			if err != nil {
				return usagef("%v: write HOST:PORT, for example 127.0.0.1:6390", err)
			}
			if local := host == "localhost" || net.ParseIP(host).IsLoopback(); password == "" && !local {
				return usagef("without a password, everybody who reaches %s can read all data: set REDISCLI_AUTH",
					args[0])
			}
			db, err := a.db(ctx)
			if err != nil {
				return err
			}
			l, err := net.Listen("tcp", args[0])
			if err != nil {
				return err
			}
			a.notef("waiting for replicas on %s", l.Addr())
			return lead.Serve(ctx, l, lead.Options{Client: db, Password: password, Tell: a.notef})
		},
	}
}
