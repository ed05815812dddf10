package verifier

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// The messages in the log for the results of a comparison. The simulator looks for them.
const (
	LogEqual  = "the replicas of a partition are equal"
	LogDiffer = "the replicas of a partition hold different data: see vega-client cluster status"
)

// checkEvery is how often the coordinator looks at the schedule. That sends no message.
const checkEvery = 250 * time.Millisecond

// Coordinator runs the comparisons. Every node has one, but only the leader of the meta group acts.
type Coordinator struct {
	peers.Local
	Hasher *Hasher
}

// Run is the coordinator's goroutine. It returns when ctx ends.
func (c *Coordinator) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.Clock.Next(checkEvery):
		}
		for c.active(ctx) && c.step(ctx) {
		}
	}
}

func (c *Coordinator) active(ctx context.Context) bool {
	return ctx.Err() == nil && c.Leaders.IsSelf(0)
}

// step does the next work that is due, and reports whether it has made progress.
func (c *Coordinator) step(ctx context.Context) bool {
	view := c.Meta.View()
	now := c.Hasher.Partitions.Now()
	if len(view.Members) < 2 {
		return false
	}
	if number, ok := nextPartition(view, now); ok {
		return c.compare(ctx, view, number)
	}
	reason := roundDue(view, now)
	if reason == "" {
		return false
	}
	c.Logger.Info("starting to compare the replicas of all partitions", "reason", reason)
	return c.propose(ctx, NewRound(view, now))
}

func (c *Coordinator) propose(ctx context.Context, op meta.Op) bool {
	result, err := c.Meta.TryPropose(ctx, op)
	return err == nil && result.Code == meta.OK
}

// compare collects the hashes of one partition, and reports whether it has stored them.
func (c *Coordinator) compare(ctx context.Context, view *meta.State, number int) bool {
	pl := &view.Placements[number]
	marker := skipped(errOnlyMember)
	if len(pl.Actual) > 1 {
		marker = c.appendMarker(ctx, number)
	}
	hashes := make([]meta.ReplicaHash, len(pl.Actual))
	var calls sync.WaitGroup
	for i, r := range pl.Actual {
		calls.Go(func() {
			reply := marker
			for !reply.Done && reply.Skipped == "" && c.active(ctx) {
				reply = c.ask(ctx, r.Node, hashRequest{Partition: number, Index: marker.Index})
			}
			if !reply.Done && reply.Skipped == "" {
				reply = skipped(errMissed)
			}
			hashes[i] = meta.ReplicaHash{Replica: r, Hash: reply.Hash, Skipped: reply.Skipped}
		})
	}
	calls.Wait()
	record := &meta.RecordHashes{
		Partition: number, SeenMs: pl.Verification.TimeMs, Round: view.VerifyRound,
		TimeMs: c.Hasher.Partitions.Now(), Index: marker.Index, Hashes: hashes,
	}
	if !c.active(ctx) {
		return false // the next coordinator repeats the comparison
	}
	c.log(ctx, record)
	return c.propose(ctx, record)
}

// appendMarker asks the leader of a partition for a marker. It allows some time for an election,
// also after a call that has timed out because a change of the leader has dropped its marker.
func (c *Coordinator) appendMarker(ctx context.Context, number int) hashReply {
	for deadline := time.Now().Add(peers.CallTimeout + maxWait); ; {
		reply := skipped(partition.ErrNoLeader)
		if leader, _ := c.Leaders.Get(partition.GroupID(number)); !leader.IsZero() {
			reply = c.ask(ctx, leader, hashRequest{Partition: number})
		}
		if reply.Skipped == "" {
			return reply
		}
		if time.Now().After(deadline) || !timeutil.Sleep(ctx, checkEvery) {
			return hashReply{Skipped: "the leader could not start the check: " + reply.Skipped}
		}
	}
}

// ask sends a request to a node, which may be this one.
func (c *Coordinator) ask(ctx context.Context, node ring.NodeID, r hashRequest) (reply hashReply) {
	if m := c.Meta.View().Member(node); m == nil || !m.Up() {
		return skipped(errNoAnswer)
	}
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	if c.Network.CallJSON(ctx, node, peers.CallHash, r, &reply) != nil {
		return skipped(errNoAnswer)
	}
	return reply
}

// log writes the answers of all replicas to the node's log.
func (c *Coordinator) log(ctx context.Context, r *meta.RecordHashes) {
	attrs := []any{"partition", r.Partition, "index", r.Index}
	distinct := map[uint64]bool{}
	level := slog.LevelInfo
	message := LogEqual
	for _, h := range r.Hashes {
		answer := h.Skipped
		if answer == "" {
			answer = fmt.Sprintf("%016x", h.Hash)
			distinct[h.Hash] = true
		} else {
			message = "some replicas of a partition were not checked"
		}
		attrs = append(attrs, "node_"+c.Meta.NameOf(h.Node), answer)
	}
	if len(distinct) > 1 {
		level = slog.LevelError
		message = LogDiffer
	}
	c.Logger.Log(ctx, level, message, attrs...)
}
