package clientcmd

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements "cluster verify", which detects replicas whose data has diverged, and
// "cluster replace", which repairs one. Both send an administrative request that starts the work in
// the background, and then use waitFor to poll the cluster's status (a view) until their callback
// reports that the work is done.

func (a *app) clusterVerifyCommand() *cobra.Command {
	var within time.Duration
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Check that all replicas hold the same data",
		Long: `Check that all replicas hold the same data. The replicas of each partition hash their keys at
the same log position, and the cluster compares the hashes. The check runs in the background,
one partition at a time, and neither modifies data nor blocks clients. The cluster also runs it
automatically after an upgrade and once every verify-interval (see cluster settings).

The exit code is 0 if all replicas are equal and 9 if any differ. It is 11 if no difference was
found but some replica could not be checked, for example because its node is down.`,
		Example: `  vega-client cluster verify
  vega-client cluster verify --within 10m
  vega-client --json cluster verify | jq 'select(.result != "equal")'`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v, err := a.verifyReplicas(cmd.Context(), within)
			if err != nil {
				return err
			}
			return a.printVerification(v)
		},
	}
	cmd.Flags().DurationVar(&within, "within", 0,
		"stop waiting after `DURATION` and exit with code 10; the cluster continues the check")
	return cmd
}

// verifyReplicas starts a verification round, one numbered pass in which the replicas of every
// partition compare their hashes. It returns the first status that includes a result for every
// partition, and gives up after the duration within, unless that is zero.
func (a *app) verifyReplicas(ctx context.Context, within time.Duration) (last *view, err error) {
	var reply wire.AdminVerifyReply
	_, err = a.admin(ctx, wire.AdminRequest{Op: wire.AdminVerify}, &reply)
	if err != nil {
		return nil, err
	}
	start := a.Now()
	err = a.waitFor(ctx, within, func(v *view) (bool, string) {
		last = v
		done := 0
		total := len(v.Status.Partitions)
		for _, p := range v.Status.Partitions {
			// Results from earlier rounds predate this request and do not count.
			if p.Verification.Round >= reply.Round {
				done++
			}
		}
		text := fmt.Sprintf("%d of %s checked", done, countOf(total, "partition"))
		return done == total, withProgress(text, float64(done)/float64(total), a.since(start))
	})
	return last, err
}

// partitionResult is one line of the output of cluster verify --json.
type partitionResult struct {
	Partition int    `json:"partition"`
	Result    string `json:"result"` // equal, different or incomplete
	wire.Verification
}

// printVerification prints the partitions whose replicas differ or could not be checked, or every
// partition with --json. It returns an error unless all replicas were checked and are equal.
func (a *app) printVerification(v *view) error {
	var results []partitionResult
	var details string
	counts := map[string]int{}
	for _, p := range v.Status.Partitions {
		result := "equal"
		for _, r := range p.Verification.Unchecked {
			result = "incomplete"
			details += fmt.Sprintf("partition %d was not checked on %s: %s\n", p.Number, v.Name(r.Node), r.Reason)
		}
		if text := v.ReplicaDifference(&p); text != "" {
			result = "different"
			details += text + "\n"
		}
		counts[result]++
		results = append(results, partitionResult{p.Number, result, p.Verification})
	}
	var err error
	if a.json {
		err = printEach(a, results)
	} else {
		err = a.print(details)
	}
	total := countOf(len(results), "partition")
	switch {
	case err != nil:
		return err
	case counts["different"] > 0:
		return checkFailed(fmt.Sprintf("replicas differ in %d of %s", counts["different"], total), "")
	case counts["incomplete"] > 0:
		text := fmt.Sprintf("no difference was found, but not all replicas were checked in %d of %s",
			counts["incomplete"], total)
		return &explanation{Exit: exitUndecided, Status: "INCOMPLETE", Message: text}
	case a.json:
		return nil
	}
	return a.printResult("all replicas are equal in "+total, nil)
}

func (a *app) clusterReplaceCommand() *cobra.Command {
	var force bool
	var wait waitFlags
	cmd := &cobra.Command{
		Use:   "replace PARTITION NODE",
		Short: "Replace a divergent replica with a fresh copy",
		Long: `Delete a node's replica of one partition and copy the data again from the partition's leader.
Use this when cluster verify reports that the replica differs from the majority. If the replica
is the leader, it first transfers its leadership. The replacement does not start until all other
replicas are up, and the partition runs with one replica fewer until the copy is complete.

If no majority of replicas agrees, you must decide which one is correct. Make its node the
leader with cluster transfer, and then replace the others one at a time with --force.`,
		Example: `  vega-client cluster replace 3 db2 --wait
  vega-client cluster transfer 3 db1 && vega-client cluster replace 3 db2 --force --wait`,
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.replaceReplica(cmd.Context(), args, force, wait)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "replace the replica even if it does not differ from a majority")
	wait.bind(cmd, "wait until the new replica has caught up")
	return cmd
}

// replaceReplica asks the cluster to rebuild the replica named by the arguments PARTITION NODE.
// With --wait, it returns once the new replica has caught up.
func (a *app) replaceReplica(ctx context.Context, args []string, force bool, wait waitFlags) error {
	before, number, n, err := a.findPartition(ctx, args)
	if err != nil {
		return err
	}
	request := wire.AdminRequest{Op: wire.AdminReplace, Node: n.ID, Partition: &number, Force: force}
	subject := fmt.Sprintf("the replica of partition %d on %s", number, n.Name)
	progress := subject + " is being replaced"
	if !wait.on {
		return a.sendChange(ctx, request, progress, progress)
	}
	if _, err := a.admin(ctx, request, new(wire.AdminReply)); err != nil {
		return err
	}
	old := replicaOn(before, number, n.ID)
	err = a.waitFor(ctx, wait.within, func(v *view) (bool, string) {
		// The replacement has a higher replica ID, and becomes a voter once it has caught up.
		r := replicaOn(v, number, n.ID)
		return r.ID > old.ID && r.Role == wire.ReplicaVoter, progress
	})
	if err != nil {
		return err
	}
	return a.printResult(subject+" was replaced", map[string]any{"partition": number, "node": n.ID})
}

// replicaOn returns the node's replica of the given partition, or the zero value if it has none.
func replicaOn(v *view, partition int, node string) wire.ReplicaStatus {
	if partition < len(v.Status.Partitions) {
		for _, r := range v.Status.Partitions[partition].Replicas {
			if r.Node == node {
				return r
			}
		}
	}
	return wire.ReplicaStatus{}
}
