package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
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
		Short: "Show or change a cluster: nodes, placement, shared settings",
		Long: `Show or change a cluster: nodes, placement of replicas, shared settings. A single server
is a cluster of one node, so status, settings and users work there, too. backup, restore,
history and undo are commands of their own.

Any node can execute these commands. --addr accepts several addresses, separated by commas,
and uses the first that answers. The user must be an administrator.

A NODE is an id, the first digits of an id, or an address of the node (host:port).`,
		Example: `  vega-client cluster status
  vega-client cluster drain 3f2a --wait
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
		a.clusterStatusCommand(), a.clusterNodesCommand(), a.clusterPartitionsCommand(),
		a.clusterDrainCommand(), a.clusterUndrainCommand(), a.clusterRemoveCommand(),
		a.clusterTransferCommand(), a.clusterSplitCommand(),
		a.clusterRebalanceCommand(), a.clusterPauseCommand(), a.clusterResumeCommand(),
		a.clusterSettingsCommand(), a.clusterUsersCommand(), a.clusterTokenCommand(),
	)
	return cmd
}

// admin sends an administrative request. It repeats the request if the reply is lost, because repeating has
// no further effect.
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
	for end := a.env.Now().Add(15 * time.Second); request.Force &&
		errors.Is(err, client.ErrInvalidArgument) && a.env.Now().Before(end) &&
		a.seemsDown(ctx, request.Node) && timeutil.Sleep(ctx, 200*time.Millisecond); {
		text, err = db.Admin(ctx, body)
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, reply); err != nil {
		return nil, fmt.Errorf("the server's reply to %s is not the expected JSON: %w", request.Op, err)
	}
	return text, nil
}

// clusterStatus requests the status of the cluster.
func (a *app) clusterStatus(ctx context.Context) (*wire.ClusterStatus, error) {
	var st wire.ClusterStatus
	_, err := a.admin(ctx, wire.AdminRequest{Op: wire.AdminStatus}, &st)
	return &st, err
}

// resolve finds the node for a NODE argument. An address can match two nodes: one that is down, and its
// replacement at the same address.
func resolve(v *view, name string) (*wire.NodeStatus, error) {
	var found []*wire.NodeStatus
	for i := range v.Status.Nodes {
		n := &v.Status.Nodes[i]
		switch {
		case n.ID == strings.ToLower(name):
			return n, nil
		case name == "":
		case strings.HasPrefix(n.ID, strings.ToLower(name)),
			(n.Addr == name || n.PeerAddr == name || n.AdminAddr == name) && n.State != wire.NodeRemoved:
			found = append(found, n)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		var names []string
		for _, n := range v.Status.Nodes {
			names = append(names, v.Name(n.ID))
		}
		return nil, notFoundf("there is no node %q; the nodes are %s", name, strings.Join(names, ", "))
	}
	names := make([]string, len(found))
	for i, n := range found {
		names[i] = v.Name(n.ID)
		if n.State == wire.NodeDown {
			names[i] += ", which is down,"
		}
	}
	advice := "give more digits"
	if strings.Contains(name, ":") {
		advice = "give the id"
	}
	return nil, notFoundf("%q may be %s: %s", name, strings.Join(names, " or "), advice)
}

// findNode requests the status and finds the node in it.
func (a *app) findNode(ctx context.Context, name string) (*view, *wire.NodeStatus, error) {
	st, err := a.clusterStatus(ctx)
	if err != nil {
		return nil, nil, err
	}
	v := newView(st)
	n, err := resolve(v, name)
	return v, n, err
}

// change sends a request and prints the result. It prints done if something has changed, and already if
// not. If done ends with a colon, the server's details follow.
func (a *app) change(ctx context.Context, request wire.AdminRequest, done, already string) error {
	var reply wire.AdminReply
	text, err := a.admin(ctx, request, &reply)
	if err != nil {
		return err
	}
	if a.json {
		return a.printf("%s\n", text)
	}
	words, more := strings.CutSuffix(done, ":")
	switch {
	case !reply.Changed:
		words = already
	case more && reply.Message != "":
		words += ": " + reply.Message
	}
	return a.printResult(words, nil)
}
