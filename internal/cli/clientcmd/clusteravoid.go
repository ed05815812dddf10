package clientcmd

import (
	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func (a *app) clusterAvoidCommand() *cobra.Command {
	var lift bool
	cmd := &cobra.Command{
		Use:   "avoid NODE",
		Short: "Keep a node from leading, or let it lead again",
		Long: `Keep a node from leading until you run this command with --clear, even if nodes restart. The node
hands over its partitions, the meta group and the coordinator's role. It keeps its replicas and
its votes, still serves clients, and leads wherever no other node can.

The cluster also holds a node back automatically if it is much slower than its peers, stalls,
crashes repeatedly or has a wrong clock, until it has been well for a while. After a repair,
--clear ends that wait. A node that is still sick is held back again within seconds.

Both kinds of hold appear in cluster status.`,
		Example: `  vega-client cluster avoid db3
  vega-client cluster avoid db3 --clear`,
		RunE: func(cmd *cobra.Command, args []string) error {
			_, n, err := a.findNode(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			request := wire.AdminRequest{Op: wire.AdminAvoid, Node: n.ID, Clear: lift}
			if lift {
				return a.sendChange(cmd.Context(), request, n.Name+" may lead again", n.Name+" was not held back")
			}
			return a.sendChange(cmd.Context(), request, n.Name+" will lead only where no other node can",
				n.Name+" was already being avoided")
		},
	}
	cmd.Flags().BoolVar(&lift, "clear", false, "let the node lead again, even if it was held back automatically")
	return cmd
}
