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

// These are the log messages for the results of a comparison. The simulator searches the logs for
// them.
const (
	LogEqual  = "the replicas of a partition are equal"
	LogDiffer = "the replicas of a partition hold different data: see vega-client cluster status"
)

// checkEvery is how often the coordinator checks whether a comparison is due. The check is local
// and does not send any messages.
const checkEvery = 250 * time.Millisecond

// A Coordinator checks that the replicas of each partition hold the same data. To compare them, it
// has the partition's leader append a checksum marker to the log, asks every replica for the hash
// of its data at that entry, and stores the hashes in the meta group. A round compares all
// partitions, one at a time.
//
// Every node has a Coordinator, but it is active only on the leader of the meta group.
type Coordinator struct {
	peers.Local
	Hasher *Hasher
}

// Run runs comparisons as they become due, until ctx is canceled.
func (c *Coordinator) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.Schedule.Next(checkEvery):
		}
		for c.active(ctx) && c.step(ctx) {
		}
	}
}

// active reports whether this node is still running and still leads the meta group (group 0).
func (c *Coordinator) active(ctx context.Context) bool {
	return ctx.Err() == nil && c.Leaders.IsSelf(0)
}

// step compares the next partition or starts a new round, if either is due. It reports whether it
// made progress.
func (c *Coordinator) step(ctx context.Context) bool {
	view := c.Meta.View()
	now := c.Hasher.Partitions.Now()
	// A single node has nothing to compare its replicas with.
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

// compare collects the hashes of a partition's replicas and stores them in the meta group. It
// reports whether they were stored.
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
			// If no marker was appended, every replica is skipped for the same reason. Otherwise,
			// poll the replica until it has a result.
			reply := marker
			for !reply.Done && reply.Skipped == "" && c.active(ctx) {
				reply = c.call(ctx, r.Node, hashRequest{Partition: number, Index: marker.Index})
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
		return false // the next coordinator will redo the comparison
	}
	c.log(ctx, record)
	return c.propose(ctx, record)
}

// appendMarker asks a partition's leader to append a checksum marker. It keeps retrying for long
// enough to cover an election, even if one call times out because a change of leader discarded its
// marker.
func (c *Coordinator) appendMarker(ctx context.Context, number int) hashReply {
	for deadline := time.Now().Add(peers.CallTimeout + maxWait); ; {
		reply := skipped(partition.ErrNoLeader)
		if leader, _ := c.Leaders.Get(partition.GroupID(number)); !leader.IsZero() {
			// A request without an index asks for a new marker.
			reply = c.call(ctx, leader, hashRequest{Partition: number})
		}
		if reply.Skipped == "" {
			return reply
		}
		if time.Now().After(deadline) || !timeutil.Sleep(ctx, checkEvery) {
			return hashReply{Skipped: "the leader could not start the check: " + reply.Skipped}
		}
	}
}

// call sends a hash request to a node, which may be this one.
func (c *Coordinator) call(ctx context.Context, node ring.NodeID, r hashRequest) (reply hashReply) {
	if m := c.Meta.View().Member(node); m == nil || !m.Up() {
		return skipped(errNoResponse)
	}
	ctx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	if c.Network.CallJSON(ctx, node, peers.CallHash, r, &reply) != nil {
		return skipped(errNoResponse)
	}
	return reply
}

// log logs the result of a comparison, including each replica's hash or the reason why it was
// skipped.
func (c *Coordinator) log(ctx context.Context, r *meta.RecordHashes) {
	attrs := []any{"partition", r.Partition, "index", r.Index}
	distinct := map[uint64]bool{}
	level := slog.LevelInfo
	message := LogEqual
	for _, h := range r.Hashes {
		result := h.Skipped
		if result == "" {
			result = fmt.Sprintf("%016x", h.Hash)
			distinct[h.Hash] = true
		} else {
			message = "some replicas of a partition were not checked"
		}
		attrs = append(attrs, "node_"+c.Meta.NameOf(h.Node), result)
	}
	if len(distinct) > 1 {
		level = slog.LevelError
		message = LogDiffer
	}
	c.Logger.Log(ctx, level, message, attrs...)
}
