package verifier

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	// maxWait is how long a call waits for the checksum marker or the hash. It must be less than
	// peers.CallTimeout.
	maxWait = 3 * time.Second
	// viewTimeout is how long a view is retained while waiting for the first request for its hash.
	viewTimeout = 10 * time.Second
	pollEvery   = 5 * time.Millisecond
)

// These errors are the reasons why a replica was not checked. In their messages, "it" is the
// replica.
var (
	errBehind     = errors.New("it is lagging behind the leader")
	errMissed     = errors.New("it has restarted, received a snapshot, or started another check")
	errMemory     = errors.New("its node is low on memory")
	errNoResponse = errors.New("its node does not respond")
	errOnlyMember = errors.New("it is the only replica")
)

// hashRequest is the JSON request body of peers.CallHash.
type hashRequest struct {
	Partition int `json:"partition"`
	// Index is the log index of the checksum marker. Zero asks the leader to append a marker and
	// reply with its index.
	Index uint64 `json:"index"`
}

// hashReply is the response to a hashRequest. If neither Done nor Skipped is set, the hash is not
// ready yet and the caller should ask again.
type hashReply struct {
	Index   uint64 `json:"index"`
	Done    bool   `json:"done"` // Hash is valid
	Hash    uint64 `json:"hash"`
	Skipped string `json:"skipped"` // why no hash will be computed
}

// A Hasher computes the hashes of the replicas on this node, so that the Coordinator can compare
// them across nodes.
//
// All replicas must hash the same state, so the leader appends a special log entry, the checksum
// marker. When a replica applies the marker, AtMarker receives a copy-on-write view of its table.
// The view is hashed in the background once the Coordinator requests the result. Only the latest
// marker's view is retained.
//
// A Hasher is safe for concurrent use.
type Hasher struct {
	Partitions *partition.Set
	// Go runs a task in a new goroutine. The task's context is canceled when the node shuts down.
	Go func(task func(context.Context))

	latest atomic.Pointer[job]
}

// job is the computation of one replica's hash at one checksum marker.
type job struct {
	partition int
	index     uint64
	requested atomic.Bool
	result    atomic.Pointer[hashReply] // nil until the job has finished
}

// AtMarker takes ownership of the view of a replica that has just applied a checksum marker. It
// does not block.
func (h *Hasher) AtMarker(view *partition.BackupView) {
	j := &job{partition: view.Partition, index: view.Meta.Index}
	h.latest.Store(j)
	// Let the node cancel the view if it needs the memory.
	view.AllowCancel()
	h.Go(func(ctx context.Context) {
		hash, err := h.hash(ctx, j, view)
		if view.Cancelled() {
			err = errMemory
		}
		view.Close()
		reply := hashReply{Index: j.index, Done: true, Hash: hash}
		if err != nil {
			reply = skipped(err)
		}
		j.result.Store(&reply)
	})
}

// hash waits for the first request for j's result, and then hashes the view. It gives up if no
// request arrives within viewTimeout, a newer job replaces j, or memory runs low.
func (h *Hasher) hash(ctx context.Context, j *job, view *partition.BackupView) (uint64, error) {
	duty := snapshot.NewDutyCycle(time.Now)
	pause := func() error {
		switch {
		case h.latest.Load() != j || ctx.Err() != nil:
			return errMissed
		case h.Partitions.Limiter.Usage.NearPressure():
			return errMemory
		}
		return duty.Throttle(ctx)
	}
	for deadline := time.Now().Add(viewTimeout); !j.requested.Load(); {
		if !timeutil.Sleep(ctx, pollEvery) || time.Now().After(deadline) {
			return 0, errMissed
		}
		if err := pause(); err != nil {
			return 0, err
		}
	}
	return store.Checksum(view.Next, view.Meta.Timestamp, pause)
}

// Handle handles a peers.CallHash request.
func (h *Hasher) Handle(ctx context.Context, r *hashRequest) (any, error) {
	all := h.Partitions.Partitions()
	if r.Partition < 0 || r.Partition >= len(all) {
		return nil, fmt.Errorf("there is no partition %d", r.Partition)
	}
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	if r.Index == 0 {
		return h.appendMarker(ctx, all[r.Partition]), nil
	}
	return h.awaitHash(ctx, all[r.Partition], r.Index), nil
}

// appendMarker proposes a checksum marker, and waits until this node has applied a new marker for
// p.
func (h *Hasher) appendMarker(ctx context.Context, p *partition.Partition) hashReply {
	before := p.Raft().Applied()
	entry := command.AppendVerify(command.Begin(nil))
	// Submitting without a waiter marks the entry as the node's own, which even a standby accepts.
	if _, err := h.Partitions.Writer.Submit(p, h.Partitions.Now(), entry, nil); err != nil {
		return skipped(err)
	}
	for timeutil.Sleep(ctx, pollEvery) {
		if j := h.latest.Load(); j != nil && j.partition == p.Number && j.index > before {
			return hashReply{Index: j.index}
		}
	}
	return skipped(errors.New("its log entry was not committed in time"))
}

// awaitHash waits until the marker at the given index has been applied and its hash is ready, or
// until ctx is done.
func (h *Hasher) awaitHash(ctx context.Context, p *partition.Partition, index uint64) hashReply {
	for {
		// Read the applied index first. A marker's job is created before its index counts as
		// applied, so if the index is applied and there is no job for it, the marker was missed.
		applied := p.Raft().Applied()
		j := h.latest.Load()
		// reply is the result if ctx is done before the next poll.
		reply := skipped(errBehind)
		if j != nil && j.partition == p.Number && j.index == index {
			j.requested.Store(true)
			if result := j.result.Load(); result != nil {
				return *result
			}
			reply = hashReply{Index: index}
		} else if applied >= index {
			return skipped(errMissed)
		}
		if !timeutil.Sleep(ctx, pollEvery) {
			return reply
		}
	}
}

// skipped returns the reply for a replica that was not checked. It truncates the reason to 200
// characters.
func skipped(why error) hashReply { return hashReply{Skipped: fmt.Sprintf("%.200v", why)} }
