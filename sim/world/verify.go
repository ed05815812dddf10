//go:build simulated

package world

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/node/verifier"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file runs VegaDB's own consistency check, which compares the replicas of each partition. The
// check must never find a difference, and after the faults have ended it must reach every replica.

// verify starts a round of the consistency check. checkComparison picks up the results from the
// nodes' logs.
func (o *operator) verify(*machine) { _ = o.requestOp(wire.AdminVerify) }

// replaceReplica replaces the replica of a random partition on m. This discards m's data, so it is
// subject to the limit of one lost machine.
func (o *operator) replaceReplica(m *machine) {
	if o.w.mayLose(m) {
		partition := o.rng.IntN(o.w.cfg.Partitions)
		_ = o.request(wire.AdminRequest{Op: wire.AdminReplace, Partition: &partition, Node: m.id, Force: true})
	}
}

// checkComparison is called for each line that a node logs. It fails the run if the line reports
// that replicas differ.
func (w *World) checkComparison(message, line string) {
	switch message {
	case verifier.LogDiffer:
		w.fail("the consistency check found a difference: %s", line)
	case verifier.LogEqual:
		w.countEvent("replicas compared")
	}
}

// verifyAll retries the consistency check until a single round has covered all replicas.
func (w *World) verifyAll() {
	if len(w.placed.Partitions[0].Replicas) < 2 {
		return
	}
	// The check processes one partition at a time.
	limit := time.Duration(w.cfg.LivenessMs+200*len(w.placed.Partitions)) * time.Millisecond
	ctx, cancel := timeLimit(limit)
	defer cancel()
	w.eventually(ctx, "the consistency check", func() error { return w.operator.withClient(limit, verifyRound) })
}

// verifyRound runs one round of the consistency check, and returns an error if any replica was not
// checked.
func verifyRound(ctx context.Context, db *client.Client) error {
	var started wire.AdminVerifyReply
	if err := adminQuery(ctx, db, wire.AdminVerify, &started); err != nil {
		return err
	}
	for next := 0; ; {
		time.Sleep(300 * time.Millisecond)
		var st wire.ClusterStatus
		if err := adminQuery(ctx, db, wire.AdminStatus, &st); err != nil {
			return err
		}
		for ; next < len(st.Partitions) && st.Partitions[next].Verification.Round >= started.Round; next++ {
			if unchecked := st.Partitions[next].Verification.Unchecked; len(unchecked) > 0 {
				return fmt.Errorf("partition %d was not checked on %v", next, unchecked)
			}
		}
		if next == len(st.Partitions) {
			return nil
		}
	}
}

// adminQuery sends an administrative request that has no arguments, and decodes the response into
// reply.
func adminQuery(ctx context.Context, db *client.Client, op wire.AdminOp, reply any) error {
	text, err := db.Admin(ctx, (&wire.AdminRequest{Op: op}).Append(nil))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, reply)
}
