package clientcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains the read-only cluster subcommands (status, nodes and partitions) and the
// polling loop behind every --wait flag. The tables are rendered in clusterview.go.

func (a *app) clusterStatusCommand() *cobra.Command {
	var check bool
	var wait waitFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the cluster's health, its nodes and any moves in progress",
		Long: `Show the cluster's health, its nodes, and the replicas that are being moved. The health is one of:

  healthy      every partition is available and has all its replicas. The cluster can survive
               the loss of any one node, unless the same line says that it is too small for that
  degraded     every partition is available, but nodes, replicas or links are missing, or
               replicas have diverged
  unavailable  at least one partition is unavailable, or a new cluster is not accepting writes yet

If any writes spanned partitions in the last minute, the output also lists the scripts and keys
most often involved, each with a hash tag that would keep its keys in one partition.

With --wait, the command waits until the cluster is healthy and no node is still building a search
index that another node already has.

Each failing health check is listed with its cause, its remedy and its section of the runbook. With
--check, the exit code is 10 if one of them is an error or critical, as when a node is down or
rejects writes. It is 12 if there are only warnings, such as a slow node. Muted checks do not count.`,
		Example: `  vega-client cluster status
  vega-client cluster status --check || alert
  vega-client cluster status --wait --within 5m      # before restarting the next node
  vega-client --json cluster status | jq '.nodes[].state'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !wait.on {
				h, err := a.showStatus(cmd.Context())
				if err == nil && check {
					err = checkResult(h.Findings)
				}
				return err
			}
			var last *view // the most recent status
			err := a.waitFor(cmd.Context(), wait.within, func(v *view) (bool, string) {
				last = v
				h := status.Evaluate(v.Status)
				return h.Verdict == status.Healthy && !h.Indexing, h.Line()
			})
			// Print the last status after a timeout too, because it shows what is still wrong.
			if last != nil && (err == nil || a.explain(err).Exit == exitNotYet) {
				err = errors.Join(err, a.printStatus(last))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "exit with code 12 if there are warnings, or 10 for anything worse")
	wait.bind(cmd, "wait until the cluster is healthy")
	return cmd
}

// statusWithVerdict is the output of "cluster status --json": the raw status together with the
// verdict on the cluster's health.
type statusWithVerdict struct {
	*wire.ClusterStatus                  // nil for a node that cannot have peers
	Verdict             string           `json:"verdict"`
	Problems            []string         `json:"problems"` // everything that makes --check fail
	Findings            []health.Finding `json:"findings"`
}

func newStatusWithVerdict(st *wire.ClusterStatus, h status.Health) statusWithVerdict {
	problems := []string{}
	for _, f := range h.Findings {
		if f.Urgency() != health.Notice {
			problems = append(problems, f.Summary)
		}
	}
	return statusWithVerdict{st, h.Verdict.String(), problems, append([]health.Finding{}, h.Findings...)}
}

// showStatus fetches and prints the cluster's status. A node that cannot have peers does not
// provide a cluster status, so its health is derived from its statistics instead.
func (a *app) showStatus(ctx context.Context) (h status.Health, err error) {
	v, statusErr := a.clusterStatus(ctx)
	if statusErr == nil {
		return status.Evaluate(v.Status), a.printStatus(v)
	}
	facts, err := a.nodeWithoutPeers(ctx, statusErr)
	if err != nil {
		return h, err
	}
	h = status.EvaluateAlone(facts)
	kind := "standalone"
	if facts.Node.Durability == "in-memory" {
		kind = "in-memory"
	}
	text := fmt.Sprintf("the %s node is %s%s\n", kind, h.Verdict, h.Caveat())
	return h, a.printTextOrJSON(text+a.layout().findings(h.Findings, a.Now()), newStatusWithVerdict(nil, h))
}

// nodeWithoutPeers returns the server's statistics if a request for the cluster status failed with
// statusErr because the server is a node that cannot have peers. Otherwise it returns an error that
// wraps statusErr.
func (a *app) nodeWithoutPeers(ctx context.Context, statusErr error) (*stats.Facts, error) {
	if !errors.Is(statusErr, client.ErrUnsupported) {
		return nil, statusErr
	}
	db, err := a.db(ctx)
	if err != nil {
		return nil, statusErr
	}
	var sections map[string]json.RawMessage
	text, err := db.Stats(ctx)
	if err != nil || json.Unmarshal(text, &sections) != nil {
		return nil, statusErr
	}
	// A router replies with its own statistics, which say nothing about the node.
	if sections["router"] != nil {
		return nil, fmt.Errorf("connect directly to the standalone node behind this router, which replied: %w",
			statusErr)
	}
	var facts stats.Facts
	if json.Unmarshal(text, &facts) != nil || facts.Node.Partitions == 0 {
		return nil, statusErr
	}
	return &facts, nil
}

func (a *app) printStatus(v *view) error {
	return a.printTextOrJSON(statusText(v, a.layout(), a.Now()),
		newStatusWithVerdict(v.Status, status.Evaluate(v.Status)))
}

// statusText formats the complete output of cluster status.
func statusText(v *view, l layout, now time.Time) string {
	text := v.summaryText(l, status.Evaluate(v.Status)) + "\n" + v.nodesTable(l, now)
	if len(v.Status.Moves) > 0 {
		text += "\n" + v.movesTable(l)
	}
	return text + v.transactionsText(l)
}

// layout holds the parameters for rendering a table.
type layout struct {
	style
	width   int
	verbose bool // include IDs, epochs, terms and protocol versions
}

// layout returns the layout for standard output. Cells are truncated only on a terminal.
func (a *app) layout() layout {
	if a.OutTerminal {
		return layout{a.outStyle(), a.Width(), a.verbose}
	}
	return layout{width: math.MaxInt, verbose: a.verbose}
}

// withVerbose adds the --verbose flag to cmd and returns cmd.
func (a *app) withVerbose(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(&a.verbose, "verbose", false, "also print internal details such as IDs and Raft terms")
	return cmd
}

func (a *app) clusterNodesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "nodes",
		Short: "List the nodes",
		Long: `List the nodes of the cluster. For each node, the table shows how many partitions it leads and
holds, its number of entries, its memory use, and its lag (the number of log entries that it has
not applied yet). With --json, each node is printed as an object with additional fields, such as
its peer and admin addresses.`,
		Example: `  vega-client cluster nodes
  vega-client --json cluster nodes | jq -r 'select(.state == "down") | .name'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := a.clusterStatus(cmd.Context())
			if err != nil {
				return err
			}
			if a.json {
				return printEach(a, v.Status.Nodes)
			}
			return a.print(v.nodesTable(a.layout(), a.Now()))
		},
	}
}

func (a *app) clusterPartitionsCommand() *cobra.Command {
	var node string
	var problems bool
	cmd := &cobra.Command{
		Use:   "partitions",
		Short: "List the partitions and the locations of their replicas",
		Long: `List the partitions with their slots, leader, followers and state. A + marks a learner (a replica
that cannot vote yet), and a ! marks a replica whose node is down.`,
		Example: `  vega-client cluster partitions
  vega-client cluster partitions --problems
  vega-client cluster partitions --node db3
  vega-client --json cluster partitions | jq -r 'select(.moving) | .number'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := a.clusterStatus(cmd.Context())
			if err != nil {
				return err
			}
			nodeID := ""
			if node != "" {
				n, err := resolveNode(v, node)
				if err != nil {
					return err
				}
				nodeID = n.ID
			}
			var chosen []*wire.PartitionStatus
			for _, p := range v.Status.Partitions {
				_, state := v.PartitionState(&p)
				isOnNode := nodeID == "" || status.HasReplica(&p, nodeID)
				hasProblem := state != status.Healthy || p.Moving
				if isOnNode && (hasProblem || !problems) {
					chosen = append(chosen, &p)
				}
			}
			switch {
			case a.json:
				return printEach(a, chosen)
			case len(chosen) == 0:
				return a.print("none\n")
			}
			return a.print(v.partitionsTable(a.layout(), chosen))
		},
	}
	cmd.Flags().StringVar(&node, "node", "", "list only partitions with a replica on `NODE`")
	cmd.Flags().BoolVar(&problems, "problems", false, "list only partitions that have a problem")
	return cmd
}

// waitFlags holds the --wait and --within flags of commands that can wait for the cluster.
type waitFlags struct {
	on     bool
	within time.Duration // zero means no limit
}

func (w *waitFlags) bind(cmd *cobra.Command, help string) {
	cmd.Flags().BoolVar(&w.on, "wait", false, help)
	cmd.Flags().DurationVar(&w.within, "within", 0,
		"stop waiting after `DURATION` and exit with code 10; the cluster continues its work")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if w.within > 0 && !w.on {
			return usagef("--within requires --wait")
		}
		return nil
	}
}

const (
	// pollInterval is how often waitFor fetches the status.
	pollInterval = 500 * time.Millisecond
	// pollTimeout is how long waitFor tolerates transient errors, which are expected while nodes
	// restart.
	pollTimeout = 30 * time.Second
)

// waitFor polls the cluster's status until check returns true or, if within is not zero, until that
// much time has passed. On a terminal, it displays the text returned by check as a progress line.
func (a *app) waitFor(ctx context.Context, within time.Duration, check func(*view) (bool, string)) error {
	line := a.statusLine()
	defer line.erase()
	begin := a.Now()
	lastGood := begin
	last := ""
	for {
		v, err := a.clusterStatus(ctx)
		now := a.Now()
		switch {
		case err == nil:
			lastGood = now
			var done bool
			if done, last = check(v); done {
				return nil
			}
			line.show(last)
		case ctx.Err() != nil:
			return ctx.Err()
		case !transient(err) || now.Sub(lastGood) > pollTimeout:
			return err
		default:
			last = "no response for " + formatDuration(now.Sub(lastGood).Truncate(time.Second)) +
				": " + plainMessage(err)
			line.show(last)
		}
		if within > 0 && now.Sub(begin) >= within {
			return notYet(fmt.Sprintf("still not done after %s: %s", formatDuration(within), withoutBar(last)))
		}
		if !timeutil.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

// transient reports whether a request that failed with err may succeed if it is retried.
func transient(err error) bool {
	switch statusCode(err) {
	case exitUnreachable, exitBusy, exitUnknown:
		return true
	}
	return false
}
