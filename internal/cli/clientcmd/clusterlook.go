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
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

func (a *app) clusterStatusCommand() *cobra.Command {
	var check bool
	var wait waitFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Print the state of the cluster, its nodes, and moves in progress",
		Long: `Print the state of the cluster, its nodes, and the replicas that are being moved:

  healthy      every partition works and has all its replicas. The cluster survives the loss
               of any one node, unless the same line says that it is too small for that
  degraded     every partition works, but nodes, replicas or links are missing, or replicas differ
  unavailable  some partition does not work, or a new cluster does not take writes yet

If writes have crossed partitions in the last minute, it also lists the scripts and keys
that did so most often, each with a hash tag that would keep its keys in one partition.

With --wait, the command waits until the cluster is healthy, and no node is building a search
index that another node has. With --check, the exit code is 10 unless it is healthy, and
also if a node refuses writes, or if undo, the archive or the standby cannot be used.`,
		Example: `  vega-client cluster status
  vega-client cluster status --check || alert
  vega-client cluster status --wait --within 5m      before you restart the next node
  vega-client --json cluster status | jq '.nodes[].state'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !wait.on {
				h, err := a.showStatus(cmd.Context())
				if err == nil && check && !h.Passes() {
					err = &silentError{exitNotYet}
				}
				return err
			}
			var last *view // the most recent status
			err := a.waitFor(cmd.Context(), wait.within, func(v *view) (bool, string) {
				last = v
				h := status.Judge(v.Status)
				return h.Verdict == status.Healthy && !h.Indexing, h.Line()
			})
			if last != nil && (err == nil || a.explain(err).Exit == exitNotYet) {
				err = errors.Join(err, a.printStatus(last))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "exit code 10 unless the cluster is healthy and has no problems")
	wait.bind(cmd, "wait until the cluster is healthy")
	return cmd
}

// judgedStatus is the output of cluster status --json: the raw status together with the verdict on
// the cluster's health.
type judgedStatus struct {
	*wire.ClusterStatus          // nil for an in-memory node
	Verdict             string   `json:"verdict"`
	Problems            []string `json:"problems"` // everything that makes --check fail
}

func newJudgedStatus(st *wire.ClusterStatus, h status.Health) judgedStatus {
	problems := []string{}
	for _, reason := range h.Reasons {
		problems = append(problems, reason.Text)
	}
	return judgedStatus{st, h.Verdict.String(), append(problems, h.Problems...)}
}

// showStatus fetches and prints the cluster's status. An in-memory node does not provide a cluster
// status, so its health is derived from its statistics instead.
func (a *app) showStatus(ctx context.Context) (h status.Health, err error) {
	v, refusal := a.clusterStatus(ctx)
	if refusal == nil {
		return status.Judge(v.Status), a.printStatus(v)
	}
	if !errors.Is(refusal, client.ErrUnsupported) {
		return h, refusal
	}
	db, err := a.db(ctx)
	if err != nil {
		return h, err
	}
	var facts stats.Facts
	text, err := db.Stats(ctx)
	if err != nil || json.Unmarshal(text, &facts) != nil || facts.Node.Durability != "in-memory" {
		return h, refusal
	}
	h = status.JudgeInMemory(facts.RefusesWrites)
	return h, a.printEither("the in-memory node is "+h.Line()+"\n", newJudgedStatus(nil, h))
}

func (a *app) printStatus(v *view) error {
	return a.printEither(statusText(v, a.layout(), a.Now()), newJudgedStatus(v.Status, status.Judge(v.Status)))
}

// statusText formats the complete output of cluster status.
func statusText(v *view, l layout, now time.Time) string {
	text := v.summaryText(l, status.Judge(v.Status)) + "\n" + v.nodesTable(l, now)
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
	cmd.Flags().BoolVar(&a.verbose, "verbose", false, "also print internal numbers, such as ids and terms")
	return cmd
}

func (a *app) clusterNodesCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "nodes",
		Short: "List the nodes",
		Long: `List the nodes. The columns show how many partitions a node leads and holds, its entries and
memory, and how many log entries it has not applied yet (lag). With --json, each node is an
object with more fields, such as its peer address and admin address.`,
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
		Short: "List the partitions and where their replicas are",
		Long: `List the partitions with their slots, leader, followers and state. + marks a learner, which
has no vote yet. ! marks a replica on a node that is down.`,
		Example: `  vega-client cluster partitions
  vega-client cluster partitions --problems
  vega-client cluster partitions --node db3
  vega-client --json cluster partitions | jq -r 'select(.moving) | .number'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := a.clusterStatus(cmd.Context())
			if err != nil {
				return err
			}
			on := ""
			if node != "" {
				n, err := resolve(v, node)
				if err != nil {
					return err
				}
				on = n.ID
			}
			var chosen []*wire.PartitionStatus
			for _, p := range v.Status.Partitions {
				_, state := v.PartitionState(&p)
				isOnNode := on == "" || status.HasReplica(&p, on)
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
	cmd.Flags().StringVar(&node, "node", "", "only partitions with a replica on `NODE`")
	cmd.Flags().BoolVar(&problems, "problems", false, "only partitions with a problem")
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
		"wait no longer than `DURATION` (exit code 10 then; the cluster goes on)")
	cmd.PreRunE = func(*cobra.Command, []string) error {
		if w.within > 0 && !w.on {
			return usagef("--within is the time limit for --wait: use both")
		}
		return nil
	}
}

const (
	// pollEvery is how often waitFor fetches the status.
	pollEvery = 500 * time.Millisecond
	// pollTimeout is how long waitFor tolerates transient errors, which are expected while nodes
	// restart.
	pollTimeout = 30 * time.Second
)

// waitFor polls the cluster's status until check returns true or, if within is not zero, until that
// much time has passed. On a terminal, it displays the text returned by check as a progress line.
func (a *app) waitFor(ctx context.Context, within time.Duration, check func(*view) (bool, string)) error {
	line := a.statusLine()
	defer line.wipe()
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
			last = "no answer for " + span(now.Sub(lastGood).Truncate(time.Second)) + ": " + plainMessage(err)
			line.show(last)
		}
		if within > 0 && now.Sub(begin) >= within {
			return notYet(fmt.Sprintf("not yet after %s: %s", span(within), withoutBar(last)))
		}
		if !timeutil.Sleep(ctx, pollEvery) {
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
