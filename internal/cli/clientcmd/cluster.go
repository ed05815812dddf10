package clientcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// clusterCommand returns the cluster command with its subcommands.
func (a *app) clusterCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Inspect or change a cluster's nodes, placement and settings",
		Long: `Inspect or change a cluster's nodes, replica placement and shared settings. A single server
counts as a one-node cluster, so status, settings and users work there too. See also the
top-level commands backup, restore, history and undo.

You can send these commands to any node. If --addr lists several addresses, separated by
commas, the first one that responds is used. You must be an administrator.

NODE is a name as shown by cluster nodes, an address (host:port), or at least the first
4 digits of a node ID.`,
		Example: `  vega-client cluster status
  vega-client cluster drain db3 --wait
  vega-client cluster settings archive s3://my-bucket/vegadb`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommand(cmd, args[0])
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(
		a.withVerbose(a.clusterStatusCommand()), a.withVerbose(a.clusterNodesCommand()),
		a.withVerbose(a.clusterPartitionsCommand()),
		a.clusterDrainCommand(), a.clusterUndrainCommand(), a.clusterAvoidCommand(), a.clusterRemoveCommand(),
		a.clusterMuteCommand(),
		a.clusterTransferCommand(), a.clusterSplitCommand(), a.clusterVerifyCommand(), a.clusterReplaceCommand(),
		a.clusterRebalanceCommand(), a.clusterPauseCommand(), a.clusterResumeCommand(),
		a.clusterSettingsCommand(), a.clusterUsersCommand(), a.clusterTokenCommand(),
	)
	return cmd
}

// admin sends an administrative request, decodes the JSON reply into reply, and also returns it
// undecoded. Because these requests are idempotent, admin retries once if the reply is lost.
func (a *app) admin(ctx context.Context, request wire.AdminRequest, reply any) (json.RawMessage, error) {
	db, err := a.db(ctx)
	if err != nil {
		return nil, err
	}
	body := request.Append(nil)
	text, err := db.Admin(ctx, body)
	if errors.Is(err, client.ErrUnknownOutcome) && ctx.Err() == nil {
		text, err = db.Admin(ctx, body)
	}
	// The cluster rejects a forced removal until it is certain that the node is down, so keep
	// retrying for as long as the node appears to be down.
	deadline := a.Now().Add(15 * time.Second)
	isForcedRemoval := request.Op == wire.AdminRemove && request.Force
	for isForcedRemoval && errors.Is(err, client.ErrInvalidArgument) && a.Now().Before(deadline) {
		if !a.seemsDown(ctx, request.Node) || !timeutil.Sleep(ctx, 200*time.Millisecond) {
			break
		}
		text, err = db.Admin(ctx, body)
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, reply); err != nil {
		return nil, fmt.Errorf("the server's reply to %s is not in the expected JSON format: %w", request.Op, err)
	}
	return text, nil
}

// clusterStatus fetches the cluster's status.
func (a *app) clusterStatus(ctx context.Context) (*view, error) {
	var st wire.ClusterStatus
	_, err := a.admin(ctx, wire.AdminRequest{Op: wire.AdminStatus}, &st)
	return newView(&st), err
}

// resolveNode returns the node that a NODE argument refers to. It fails if the argument is
// ambiguous, which can happen when a dead node and its replacement share a name or an address.
func resolveNode(v *view, arg string) (*wire.NodeStatus, error) {
	var found *wire.NodeStatus
	var all, candidates []string
	for i := range v.Status.Nodes {
		n := &v.Status.Nodes[i]
		all = append(all, n.Name)
		if matchesNode(n, arg) {
			found = n
			candidates = append(candidates, fmt.Sprintf("%s (%s, %s)", n.Name, n.Addr, n.State))
		}
	}
	switch len(candidates) {
	case 0:
		return nil, notFoundf("there is no node %q; the nodes are %s (nodes that have been fully removed "+
			"are not listed)",
			arg, strings.Join(all, ", "))
	case 1:
		return found, nil
	}
	return nil, notFoundf("%q may be %s: specify one of these names", arg, strings.Join(candidates, " or "))
}

// minIDDigits is the shortest ID prefix that is accepted. It keeps a short name such as db1 from
// matching another node's ID.
const minIDDigits = 4

// matchesNode reports whether a NODE argument refers to n. Besides an address or an ID prefix, it
// accepts every form of the name that meta.State.NameOf can produce (with or without a ":port" or
// "/ID" suffix), so that a name copied from an earlier status still works after other nodes have
// joined or left.
func matchesNode(n *wire.NodeStatus, arg string) bool {
	name, _, _ := strings.Cut(n.Name, "/")
	name, _, _ = strings.Cut(name, ":")
	_, port, _ := net.SplitHostPort(n.Addr)
	before, digits, _ := strings.Cut(arg, "/")
	switch {
	case before == name, before == name+":"+port:
		// If arg has no "/ID" suffix, digits is empty and the name alone decides.
		return strings.HasPrefix(n.ID, digits)
	case strings.Contains(arg, ":"):
		return n.State != wire.NodeRemoved && slices.Contains([]string{n.Addr, n.PeerAddr, n.AdminAddr}, arg)
	}
	return len(arg) >= minIDDigits && strings.HasPrefix(n.ID, strings.ToLower(arg))
}

// findNode fetches the cluster's status and resolves a NODE argument in it.
func (a *app) findNode(ctx context.Context, name string) (*view, *wire.NodeStatus, error) {
	v, err := a.clusterStatus(ctx)
	if err != nil {
		return nil, nil, err
	}
	n, err := resolveNode(v, name)
	return v, n, err
}

// findPartition fetches the cluster's status and resolves the arguments PARTITION [NODE]. If NODE
// is omitted, n is nil.
func (a *app) findPartition(ctx context.Context, args []string) (v *view, number int, n *wire.NodeStatus, err error) {
	number, err = strconv.Atoi(args[0])
	if err != nil || number < 0 {
		return nil, 0, nil, usagef("PARTITION %q is not a partition number", args[0])
	}
	v, err = a.clusterStatus(ctx)
	if err == nil && len(args) > 1 {
		n, err = resolveNode(v, args[1])
	}
	if err == nil && number >= len(v.Status.Partitions) {
		err = usagef("PARTITION %d: the cluster has partitions 0 to %d", number, len(v.Status.Partitions)-1)
	}
	return v, number, n, err
}

// sendChange sends a request that modifies the cluster. It prints changedText if the request
// changed anything, and unchangedText otherwise. If changedText ends with a colon, the server's
// details are appended to it.
func (a *app) sendChange(ctx context.Context, request wire.AdminRequest, changedText, unchangedText string) error {
	var reply wire.AdminReply
	text, err := a.admin(ctx, request, &reply)
	if err != nil {
		return err
	}
	if a.json {
		return a.printJSON(text)
	}
	message, wantDetails := strings.CutSuffix(changedText, ":")
	switch {
	case !reply.Changed:
		message = unchangedText
	case wantDetails && reply.Message != "":
		message += ": " + reply.Message
	}
	return a.printResult(message, nil)
}
