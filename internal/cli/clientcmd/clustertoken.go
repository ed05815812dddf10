package clientcmd

import (
	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// clusterTokenCommand returns the "cluster token" command, which fetches the shared secret that a
// node needs to join the cluster. It prints nothing but the secret, so that the output can be
// redirected to a file. With --json, it prints the server's JSON reply unchanged.
func (a *app) clusterTokenCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "token",
		Short: "Print the secret that a new node needs to join",
		Long: `Print the cluster secret. To join the cluster, a new node needs this secret in a file:

  vega-client cluster token > cluster.secret
  vega-server --cluster-secret-file cluster.secret --join HOST:PORT …

Anyone who has the secret and can reach a peer port can read and write all data, so protect
the file as you would an administrator's password.`,
		Example: "  (umask 077; vega-client cluster token > cluster.secret)",
		RunE: func(cmd *cobra.Command, _ []string) error {
			var reply wire.AdminTokenReply
			text, err := a.admin(cmd.Context(), wire.AdminRequest{Op: wire.AdminToken}, &reply)
			if err != nil {
				return err
			}
			if a.json {
				return a.printf("%s\n", text)
			}
			return a.printf("%s\n", reply.Token)
		},
	}
}
