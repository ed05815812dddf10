//go:build faketime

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

// verify starts a round of the consistency check. checkComparison sees the results.
func (o *operator) verify(*machine) { _ = o.order(wire.AdminVerify) }

// replaceReplica replaces a replica on m. That is a loss of m's data, which only one machine may have.
func (o *operator) replaceReplica(m *machine) {
	if o.w.mayLose(m) {
		partition := o.rng.IntN(o.w.cfg.Partitions)
		_ = o.ask(wire.AdminRequest{Op: wire.AdminReplace, Partition: &partition, Node: m.id, Force: true})
	}
}

// checkComparison gets each line of the nodes' logs, with its message.
func (w *World) checkComparison(message, line string) {
	switch message {
	case verifier.LogDiffer:
		w.fail("the consistency check has found a difference: %s", line)
	case verifier.LogEqual:
		w.countEvent("replicas compared")
	}
}

// verifyAll repeats the consistency check until one round has reached all replicas.
func (w *World) verifyAll() {
	if len(w.placed.Partitions[0].Replicas) < 2 {
		return
	}
	// The check takes one partition at a time.
	limit := time.Duration(w.cfg.LivenessMs+200*len(w.placed.Partitions)) * time.Millisecond
	ctx, cancel := timeLimit(limit)
	defer cancel()
	w.eventually(ctx, "the consistency check", func() error { return w.operator.with(limit, verifyRound) })
}

// verifyRound runs one round, and returns an error if a replica was not checked.
func verifyRound(ctx context.Context, db *client.Client) error {
	var started wire.AdminVerifyReply
	if err := askAt(ctx, db, wire.AdminVerify, &started); err != nil {
		return err
	}
	for next := 0; ; {
		time.Sleep(300 * time.Millisecond)
		var st wire.ClusterStatus
		if err := askAt(ctx, db, wire.AdminStatus, &st); err != nil {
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

// askAt sends an administrative request without arguments, and decodes the reply.
func askAt(ctx context.Context, db *client.Client, op wire.AdminOp, reply any) error {
	text, err := db.Admin(ctx, (&wire.AdminRequest{Op: op}).Append(nil))
	if err != nil {
		return err
	}
	return json.Unmarshal(text, reply)
}
