package clientcmd

import (
	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func (a *app) clusterTokenCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "token",
		Short: "Print the secret that a new node needs to join",
		Long: `Print the secret of the cluster. A new node needs it in a file to join:

  vega-client cluster token > cluster.secret
  vega-server --cluster-secret-file cluster.secret --join HOST:PORT …

With this secret and access to a peer port, a person can read and write all data. Protect the
file like an administrator's password.`,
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
