package clientcmd

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func (a *app) clusterMuteCommand() *cobra.Command {
	var lift bool
	var length time.Duration
	cmd := &cobra.Command{
		Use:   "mute CHECK",
		Short: "Mute a health check for a limited time",
		Long: `Mute a health check on all nodes and routers, for at most a week. CHECK is the code that cluster
status shows below a finding. The findings remain visible, but raise no alerts and do not fail
cluster status --check. A mute does not affect readiness or cluster status --wait.`,
		Example: `  vega-client cluster mute node-slow --for 8h
  vega-client cluster mute node-slow --clear`,
		RunE: func(cmd *cobra.Command, args []string) error {
			request := wire.AdminRequest{Op: wire.AdminMute, Key: args[0], Clear: lift}
			if lift {
				return a.sendChange(cmd.Context(), request, args[0]+" is no longer muted", args[0]+" was not muted")
			}
			request.Value = length.String()
			return a.sendChange(cmd.Context(), request, args[0]+" is muted for "+formatDuration(length), "")
		},
	}
	cmd.Flags().DurationVar(&length, "for", time.Hour, "mute the check for `DURATION`")
	cmd.Flags().BoolVar(&lift, "clear", false, "end the mute")
	cmd.MarkFlagsMutuallyExclusive("for", "clear")
	return cmd
}
