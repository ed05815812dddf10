package clientcmd

import (
	"net"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/tools/lead"
)

// leadCommand returns the lead command, in which vega-client itself acts as a Redis primary and
// relays VegaDB's data to Redis replicas. It is the reverse of the follow command. This function
// validates the address and opens the listener, and package lead implements the replication
// protocol.
func (a *app) leadCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "lead HOST:PORT",
		Short: "Replicate VegaDB's data to a Redis or Valkey server",
		Long: `Listen on HOST:PORT and act as a primary for Redis or Valkey replicas. A replica that connects
receives all of VegaDB's data, and then every change until you press Ctrl-C. Use this after a
migration to keep the old server up to date, so that you can switch back to it.

If REDISCLI_AUTH is set, replicas must authenticate with that password (masterauth). A password
is required if other machines can reach the address.`,
		Example: `  REDISCLI_AUTH=secret vega-client lead 10.0.0.5:6390
  redis-cli -h old config set masterauth secret
  redis-cli -h old replicaof 10.0.0.5 6390`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			password := a.Getenv("REDISCLI_AUTH")
			host, _, err := net.SplitHostPort(args[0])
			if err != nil {
				return usagef("%v: use HOST:PORT, for example 127.0.0.1:6390", err)
			}
			if local := host == "localhost" || net.ParseIP(host).IsLoopback(); password == "" && !local {
				return usagef("without a password, anyone who can reach %s could read all data: set REDISCLI_AUTH",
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
			return lead.Serve(ctx, l, lead.Options{Client: db, Password: password, Logf: a.notef})
		},
	}
}
