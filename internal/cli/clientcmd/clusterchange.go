package clientcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains the cluster subcommands that change something: drain, undrain, remove,
// transfer, split, rebalance, pause, resume and settings. Most of them only start work that the
// cluster then performs in the background. With --wait, the command polls the cluster's status
// until that work is done.

func (a *app) clusterDrainCommand() *cobra.Command {
	var force bool
	var wait waitFlags
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all replicas off a node without removing it from the cluster",
		Long: `Move all replicas and leaderships off a node, for example before lengthy maintenance on its
machine. The node remains a member of the cluster, and clients are not interrupted.

The drain is rejected if the other nodes lack the memory or disk space for the replicas. With
--force, the replicas that fit move now, and the others once there is room.

The drain runs in the background and continues if you interrupt this command. To cancel it,
use undrain. To take the node out of the cluster, use remove instead.`,
		Example: `  vega-client cluster drain db3 --wait
  vega-client cluster drain 10.0.0.3:8342`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.emptyNode(cmd.Context(), args[0], wire.AdminRequest{Op: wire.AdminDrain, Force: force}, wait)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "start the drain even if the other nodes lack the room to finish it")
	wait.bind(cmd, "wait until the node has no replicas")
	return cmd
}

// warn prints any warnings that an administrator should see before the request is sent.
func (a *app) warn(v *view, request *wire.AdminRequest) {
	if a.json {
		return
	}
	for _, text := range v.Warnings(request) {
		a.warnf("%s", text)
	}
}

// startChange is like sendChange, but for work that the cluster performs in the background. It also
// prints a hint that the given command waits until the condition described by until holds.
func (a *app) startChange(
	ctx context.Context, request wire.AdminRequest, changedText, unchangedText, until, command string,
) error {
	err := a.sendChange(ctx, request, changedText, unchangedText)
	if err == nil {
		a.informf("to see progress: vega-client cluster status; to wait until %s: vega-client cluster %s",
			until, command)
	}
	return err
}

// changeAndWait starts a drain or a removal and displays its progress. A drain is finished when the
// node is empty. A removal is finished when the node is no longer a member and all of its replicas
// exist on other nodes.
func (a *app) changeAndWait(ctx context.Context, request wire.AdminRequest, name string, within time.Duration) error {
	if _, err := a.admin(ctx, request, new(wire.AdminReply)); err != nil {
		return err
	}
	node := request.Node
	remove := request.Op == wire.AdminRemove
	begin := a.Now()
	total := 0
	started := false
	canceled := false
	err := a.waitFor(ctx, within, func(v *view) (bool, string) {
		n := v.Node(node)
		switch {
		case n == nil:
			return true, ""
		case !status.MayHold(n):
			started = true
		case started:
			// The node may hold replicas again, so someone has run undrain.
			canceled = true
			return true, ""
		default:
			// The node that returned this status has not seen the request yet.
			return false, name + " has not started"
		}
		total = max(total, n.Replicas)
		// A removal is not finished when the node is empty, but only when it disappears from the
		// status (n == nil above).
		return n.Replicas == 0 && n.Leads == 0 && !remove, drainText(v, n, total, a.since(begin))
	})
	switch {
	case canceled:
		return notYet(name + " is no longer being drained: someone canceled the operation")
	case err != nil:
		if ctx.Err() != nil {
			undo := "; run vega-client cluster undrain " + name + " to cancel it"
			if remove && request.Force {
				undo = ""
			}
			a.informf("the operation continues in the background%s", undo)
		}
		return err
	}
	took := a.since(begin)
	format := "%s is empty: %s moved in %s"
	switch {
	case remove && request.Force:
		format = "%s is no longer a member: %s created in %s"
	case remove:
		format = "%s is no longer a member: %s moved in %s"
	}
	message := fmt.Sprintf(format, name, countOf(total, "replica"), formatDuration(took))
	return a.printResult(message, map[string]any{
		"node":           node,
		"name":           name,
		"replicas_moved": total,
		"seconds":        took.Truncate(time.Millisecond).Seconds(),
	})
}

// drainText returns the progress line for a drain. total is the number of replicas that the node
// started with.
func drainText(v *view, n *wire.NodeStatus, total int, elapsed time.Duration) string {
	done := float64(total - n.Replicas)
	rate := int64(0)
	for _, m := range v.Status.Moves {
		if m.From == n.ID {
			done += min(max(m.Percent, 0), 100) / 100
			rate += m.BytesPerSecond
		}
	}
	share := min(done/float64(max(total, 1)), 1)
	text := fmt.Sprintf("%s of %s left", status.Thousands(n.Replicas), countOf(total, "replica"))
	if rate > 0 {
		text += ", " + status.ByteSize(rate) + "/s"
	}
	text = withProgress(text, share, elapsed)
	if v.Status.Paused {
		text += " (placement is paused)"
	}
	if shortage := cmp.Or(v.Status.Room.Repairs, v.Status.Room.Drains); shortage != nil {
		text += ", but " + status.DescribeShortage(shortage, v.Name)
	}
	return text
}

func (a *app) clusterUndrainCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "undrain NODE",
		Short:   "Cancel a drain so that the node can hold replicas again",
		Example: `  vega-client cluster undrain db3`,
		RunE: func(cmd *cobra.Command, args []string) error {
			_, n, err := a.findNode(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			return a.sendChange(cmd.Context(), wire.AdminRequest{Op: wire.AdminUndrain, Node: n.ID},
				n.Name+" may hold replicas again", n.Name+" was not being drained")
		},
	}
}

func (a *app) clusterRemoveCommand() *cobra.Command {
	var force bool
	var wait waitFlags
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node from the cluster permanently",
		Long: `Move all replicas off a node, as drain does, and then remove it from the cluster. The node's ID
can never be used again, so the machine needs an empty data directory to rejoin.

Use --force to immediately remove a node that is down and will not come back, for example
because its disk has failed. Its replicas are recreated from the remaining ones, and --wait
waits for that to finish. This does not help a partition that has lost its majority. In that
case, restart the node, restore a backup, or use 'vega-server recover'.`,
		Example: `  vega-client cluster remove db3 --wait
  vega-client cluster remove db3 --force     # db3 has lost its disk`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.emptyNode(cmd.Context(), args[0], wire.AdminRequest{Op: wire.AdminRemove, Force: force}, wait)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "immediately remove a node that is down and will not come back")
	wait.bind(cmd, "wait until the node has been removed and its replicas exist on other nodes")
	return cmd
}

// seemsDown reports whether the status shows the node as down. The cluster takes a few more seconds
// to be certain, and rejects a forced removal until then.
func (a *app) seemsDown(ctx context.Context, node string) bool {
	v, err := a.clusterStatus(ctx)
	if err != nil {
		return false
	}
	n := v.Node(node)
	return n != nil && n.Absent() && !n.InContact
}

// emptyNode resolves a NODE argument and sends the request to drain or remove that node.
func (a *app) emptyNode(ctx context.Context, node string, request wire.AdminRequest, wait waitFlags) error {
	v, n, err := a.findNode(ctx, node)
	if err != nil {
		return err
	}
	request.Node = n.ID
	a.warn(v, &request)
	switch name := n.Name; {
	case wait.on:
		return a.changeAndWait(ctx, request, name, wait.within)
	case request.Op == wire.AdminDrain:
		return a.startChange(ctx, request, name+" is being drained:", name+" was already being drained",
			"it is empty", "drain "+name+" --wait")
	case request.Force:
		return a.startChange(ctx, request, name+" is no longer a member:", name+" was not a member",
			"its replicas have been recreated", "status --wait")
	default:
		return a.startChange(ctx, request, name+" is being removed:", name+" was already being removed",
			"it is no longer a member", "remove "+name+" --wait")
	}
}

func (a *app) clusterTransferCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "transfer PARTITION NODE",
		Short: "Transfer the leadership of a partition to a node",
		Long: `Make a node the leader of a partition. The node must hold an up-to-date replica of it. The
cluster may later move the leadership again to balance the load.`,
		Example: `  vega-client cluster transfer 12 db3
  vega-client cluster transfer 12 10.0.0.3:8342`,
		RunE: func(cmd *cobra.Command, args []string) error {
			_, p, n, err := a.findPartition(cmd.Context(), args)
			if err != nil {
				return err
			}
			return a.sendChange(cmd.Context(), wire.AdminRequest{Op: wire.AdminTransfer, Node: n.ID, Partition: &p},
				fmt.Sprintf("the leadership of partition %d is moving to %s", p, n.Name),
				fmt.Sprintf("partition %d was already led by %s", p, n.Name))
		},
	}
}

func (a *app) clusterSplitCommand() *cobra.Command {
	var force bool
	var wait waitFlags
	cmd := &cobra.Command{
		Use:   "split PARTITION",
		Short: "Split a partition into two",
		Long: `Move the upper half of a partition's slots to a new partition, so that more nodes can share the
load. The nodes copy the entries in the background, and requests are delayed only by a leader
election. A split cannot be undone.

A cluster that was created without --partitions splits its partitions automatically. See
"vega-client cluster settings auto-split".`,
		Example: `  vega-client cluster split 3 --wait`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx := cmd.Context()
			before, p, _, err := a.findPartition(ctx, args)
			if err != nil {
				return err
			}
			message := fmt.Sprintf("partition %d is being split:", p)
			err = a.sendChange(ctx,
				wire.AdminRequest{Op: wire.AdminSplit, Partition: &p, Force: force}, message, message)
			if err != nil || !wait.on {
				return err
			}
			begin := a.Now()
			err = a.waitFor(ctx, wait.within, func(v *view) (bool, string) {
				pending := p < len(v.Status.Partitions) && v.Status.Partitions[p].Splitting > 0
				if pending && slices.Contains(v.Status.Splits.NoMemory, p) {
					return false, fmt.Sprintf("the split of partition %d is waiting for memory: "+
						"delete some keys or raise memory-limit", p)
				}
				// The split has happened once the partition's slot range has changed.
				return p < len(v.Status.Partitions) &&
						v.Status.Partitions[p].Slots != before.Status.Partitions[p].Slots,
					fmt.Sprintf("partition %d is being split", p)
			})
			if err != nil {
				return err
			}
			message = fmt.Sprintf("partition %d was split in %s", p, formatDuration(a.since(begin)))
			return a.printResult(message, map[string]any{"partition": p})
		},
	}
	wait.bind(cmd, "wait until the new partition has a leader")
	cmd.Flags().BoolVar(&force, "force", false,
		"allow splitting the only partition of a cluster; transactions that then span partitions are slower")
	return cmd
}

func (a *app) clusterRebalanceCommand() *cobra.Command {
	var wait waitFlags
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Rebalance replicas and leaders across the nodes now",
		Long: `Compare the current placement of replicas and leaders with the ideal one, and start any moves that
are needed. The cluster does this automatically at regular intervals and whenever nodes join or
leave. This command triggers it immediately.`,
		Example: `  vega-client cluster rebalance
  vega-client cluster rebalance --wait`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			ctx := cmd.Context()
			v, err := a.clusterStatus(ctx)
			if err != nil {
				return err
			}
			request := wire.AdminRequest{Op: wire.AdminRebalance}
			a.warn(v, &request)
			if !wait.on {
				message := "the cluster is checking the placement and will start any necessary moves"
				return a.startChange(ctx, request, message, message,
					"no more moves are necessary", "rebalance --wait")
			}
			if _, err := a.admin(ctx, request, new(wire.AdminReply)); err != nil {
				return err
			}
			return a.waitForBalance(ctx, wait.within, v.Status)
		},
	}
	wait.bind(cmd, "wait until no more moves are necessary")
	return cmd
}

// pollsWithoutMoves is the number of consecutive polls that must show no moves before the cluster
// counts as balanced. One poll is not enough, because there can be a short pause between moves.
const pollsWithoutMoves = 4

// waitForBalance waits until replicas have stopped moving, and prints how many have moved since the
// status before was taken.
func (a *app) waitForBalance(ctx context.Context, within time.Duration, before *wire.ClusterStatus) error {
	begin := a.Now()
	moved := 0
	withoutMoves := 0
	var room wire.RoomStatus
	err := a.waitFor(ctx, within, func(v *view) (bool, string) {
		moving := 0
		for _, p := range v.Status.Partitions {
			if p.Moving {
				moving++
			}
		}
		moving = max(moving, len(v.Status.Moves))
		room = v.Status.Room
		moved = movedReplicas(before, v.Status)
		text := fmt.Sprintf("%s moved, %s still moving", countOf(moved, "replica"), countOf(moving, "partition"))
		if v.Status.Paused {
			text += " (placement is paused)"
		}
		withoutMoves++
		if moving > 0 {
			withoutMoves = 0
		}
		return withoutMoves == pollsWithoutMoves, text
	})
	if err != nil {
		return err
	}
	message := fmt.Sprintf("the cluster is balanced: %s moved in %s",
		countOf(moved, "replica"), formatDuration(a.since(begin)))
	if moved == 0 {
		message = "the cluster is balanced: no moves were necessary"
	}
	if room.Repairs != nil || room.Drains != nil || len(room.BelowShare) > 0 {
		message = countOf(moved, "replica") + " moved, and no more fit: see vega-client cluster status"
	}
	return a.printResult(message, map[string]any{"replicas_moved": moved})
}

// movedReplicas counts the replicas that are now on a node that did not hold their partition
// before. It compares placements because the cluster moves only a few partitions at a time, so no
// single status lists all the moves.
func movedReplicas(before, now *wire.ClusterStatus) (count int) {
	for i := range min(len(before.Partitions), len(now.Partitions)) {
		for _, r := range now.Partitions[i].Replicas {
			if !status.HasReplica(&before.Partitions[i], r.Node) {
				count++
			}
		}
	}
	return count
}

func (a *app) clusterPauseCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "pause",
		Short: "Pause all replica moves, for example during maintenance",
		Long: `Pause all replica moves, including those for drains, until you run resume. Leadership no longer
moves for balance either, so a node that restarts does not get its partitions back. Leaders still
change when a node stops, fails or is held back, so reads and writes keep working.`,
		Example: `  vega-client cluster pause`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.sendChange(cmd.Context(), wire.AdminRequest{Op: wire.AdminPause},
				"placement is paused", "placement was already paused")
		},
	}
}

func (a *app) clusterResumeCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "resume",
		Short:   "Resume replica moves after a pause",
		Example: `  vega-client cluster resume`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.sendChange(cmd.Context(), wire.AdminRequest{Op: wire.AdminResume},
				"placement has resumed", "placement was not paused")
		},
	}
}

func (a *app) clusterSettingsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "settings [KEY [VALUE]]",
		Short: "Show or change cluster settings",
		Long: `List the cluster settings, print one of them, or change one. Cluster settings are shared by all
nodes, and changes are persistent. Settings that apply to a single node are in that node's
configuration file.`,
		Example: `  vega-client cluster settings
  vega-client cluster settings replicas
  vega-client cluster settings replicas 5`,
		Args: rangeArgs(0, "KEY", "VALUE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			request := wire.AdminRequest{Op: wire.AdminSettings}
			if len(args) == 2 {
				request.Key = args[0]
				request.Value = args[1]
			}
			var reply wire.AdminSettingsReply
			if _, err := a.admin(cmd.Context(), request, &reply); err != nil {
				return err
			}
			return a.printSettings(&reply, args)
		},
	}
}

// printSettings prints the result of the settings command: all settings if args is empty, the value
// of KEY, or a confirmation that KEY was set to VALUE.
func (a *app) printSettings(reply *wire.AdminSettingsReply, args []string) error {
	if len(args) == 0 {
		return a.printSettingsTable(reply)
	}
	for _, s := range reply.Settings {
		if s.Key != args[0] {
			continue
		}
		switch {
		case a.json:
			return a.printJSON(s)
		case len(args) == 1:
			return a.printf("%s\n", s.Value)
		case !reply.Changed:
			return a.printDone(s.Key+" was "+s.Value+" already", s.Value, nil)
		}
		return a.printDone(s.Key+" is "+s.Value+" on every node", s.Value, nil)
	}
	return notFoundf("there is no setting %q; to list the settings, run: vega-client cluster settings", args[0])
}

func (a *app) printSettingsTable(reply *wire.AdminSettingsReply) error {
	if a.json {
		return printEach(a, reply.Settings)
	}
	columns := []column{leftAligned("setting"), flexible("value", 10),
		flexible("default", 8), flexible("description", 20)}
	var rows [][]cell
	for _, s := range reply.Settings {
		row := plainCells(s.Key, s.Value, s.Default, s.Describe)
		row[0].paint = style.bold
		if s.Value != s.Default {
			row[1].paint = style.cyan
		}
		rows = append(rows, row)
	}
	return a.print(a.layout().table(columns, rows))
}
