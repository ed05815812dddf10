package transactions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements the cluster-wide operations: FLUSHALL, FLUSHDB, SWAPDB and the barrier that
// marks a backup's position in every log. Each is committed by two-phase commit, as one transaction
// batch that locks all keys in all partitions. The coordinator is the leader of partition 0, so
// other nodes forward flushes and swaps to it. Such a batch does not read anything, so it does not
// have to reserve keys in advance or validate its reads.

const (
	// While the coordinator waits for a vote, the batch blocks every write in the cluster. The
	// first attempt therefore waits only for firstVoteTimeout. The timeout doubles with each
	// further attempt, up to lastVoteTimeout.
	firstVoteTimeout, lastVoteTimeout = 200 * time.Millisecond, 2 * time.Second
	// electionTimeout is how long a flush, swap or barrier waits for partitions that have no
	// leader.
	electionTimeout = 10 * time.Second
)

// retryBackoff bounds the backoff between attempts, during which other writes can proceed. It must
// not be modified.
var retryBackoff = backoff.Bounds{First: 5 * time.Millisecond, Last: 500 * time.Millisecond}

// errSplitting is returned for a batch that covers all partitions when the coordinator has not yet
// learned about a partition created by a split. It is shared and must not be modified.
var errSplitting = wire.NewError(wire.Unavailable,
	"a partition is being split, and nothing was executed; try again")

// commitInAll commits a batch in all partitions, retrying after temporary errors until ctx is done.
// This node must be the coordinator.
//
// body returns the batch's part for the given partition. done is called whenever a partition has
// voted no. If it returns true, the batch is no longer needed, and commitInAll returns the zero ID
// and no error.
func (m *Manager) commitInAll(ctx context.Context, body func(number int) []byte, done func() bool) (txn.ID, error) {
	var pause backoff.Pause
	for timeout := firstVoteTimeout; ; {
		id, err := m.attemptInAll(ctx, body, timeout)
		unavailable, timedOut := errors.AsType[*coordinator.UnavailableError](err)
		switch {
		case timedOut:
			timeout = min(2*timeout, lastVoteTimeout)
			err = wire.NewError(wire.Unavailable, unavailable.Error())
		// A partition's slot range differs from the one in the batch.
		case errors.Is(err, coordinator.ErrMoved):
			err = errSplitting
		case !errors.Is(err, coordinator.ErrConflict):
			return id, err
		// From here on, err is ErrConflict: a partition voted no.
		case done():
			return txn.ID{}, nil
		default:
			err = partition.ErrLocked
		}
		if !pause.Sleep(ctx, retryBackoff) {
			return txn.ID{}, err
		}
	}
}

// attemptInAll makes one attempt on behalf of commitInAll, waiting up to timeout for the votes. It
// holds the AllPartitions semaphore during the attempt.
func (m *Manager) attemptInAll(
	ctx context.Context, body func(number int) []byte, timeout time.Duration,
) (id txn.ID, err error) {
	select {
	case m.AllPartitions <- struct{}{}:
		defer func() { <-m.AllPartitions }()
	case <-ctx.Done():
		return id, partition.ErrLocked
	}
	b := coordinator.TxnBatch{AllKeys: true, Timeout: timeout, Locked: func(locked txn.ID) { id = locked }}
	// Urgent marks a batch that has no reservation of its own. It is also exempt from checkClock.
	b.Owner = coordinator.Urgent
	slots := m.Partitions.Slots().Load()
	for number := range slots.Len() {
		_, last := slots.Range(number)
		b.Parts = append(b.Parts, coordinator.Part{Partition: number, LastSlot: last, Body: body(number)})
	}
	err = m.Commit(ctx, &b)
	return id, err
}

// CommitBarrier commits a batch that changes nothing, but marks one position in every partition's
// log. A backup captures each partition at that position, which makes it a consistent point-in-time
// snapshot of the cluster. This node must be the coordinator.
func (m *Manager) CommitBarrier(ctx context.Context) (id txn.ID, partitions int, err error) {
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	noBody := func(number int) []byte {
		// body is called for each partition in order, so the last call leaves the count.
		partitions = number + 1
		return nil
	}
	id, err = m.commitInAll(ctx, noBody, func() bool { return false })
	if errors.Is(err, partition.ErrUnknownOutcome) {
		err = partition.ErrNoLeader // a barrier changes nothing, so the client may retry
	}
	return id, partitions, err
}

// changeDatabases sends a flush or swap to the coordinator, and retries if the coordinator fails.
// The change carries a session ID and sequence number, which partition 0 records, so it takes
// effect only once. If the retries fail and any attempt may have committed, the error is
// ErrUnknownOutcome.
func (m *Manager) changeDatabases(ctx context.Context, c databaseChange) error {
	deadline := time.Now().Add(electionTimeout)
	uncertain := false
	var pause backoff.Pause
	for {
		err := m.changeAtCoordinator(ctx, c)
		if err == nil {
			return nil
		}
		uncertain = uncertain || err.Status == wire.UnknownOutcome
		// Do not retry NoReplicas here. The caller retries it itself, and needs to see the error
		// before its deadline.
		temporary := err.Status.Retry() != wire.RetryNone && err.Status != wire.NoReplicas
		mayRetry := temporary && time.Now().Before(deadline) && m.Partitions.Ready()
		if mayRetry && pause.Sleep(ctx, retryBackoff) {
			continue
		}
		switch {
		case uncertain:
			return partition.ErrUnknownOutcome
		case err.Status == wire.NotLeader:
			return partition.ErrNoLeader
		default:
			return err
		}
	}
}

// changeAtCoordinator makes one attempt to commit c on the coordinator, which may be this node.
func (m *Manager) changeAtCoordinator(ctx context.Context, c databaseChange) *wire.Error {
	leader := m.leaders.of(0)
	switch {
	case leader.IsZero():
		return WireError(partition.ErrNoLeader)
	case leader == m.Leaders.Self():
		return WireError(m.commitChange(ctx, c))
	}
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	var result wire.Error
	if m.Network.CallJSON(ctx, leader, peers.CallChangeDatabases, c, &result) != nil {
		return WireError(partition.ErrUnknownOutcome)
	}
	if result.Status == wire.OK {
		return nil
	}
	return &result
}

// handleChange handles peers.CallChangeDatabases. The response is a wire.Error, with status OK on
// success.
func (m *Manager) handleChange(ctx context.Context, c *databaseChange) (any, error) {
	exists := func(db int) bool { return db >= 0 && db < database.Max }
	flushesAll := !c.Swap && c.A == database.All
	if !exists(c.B) || (!exists(c.A) && !flushesAll) {
		return nil, fmt.Errorf("no such database: %+v", *c)
	}
	return cmp.Or(WireError(m.commitChange(ctx, *c)), &wire.Error{Status: wire.OK}), nil
}

// commitChange commits a flush or swap. This node must be the coordinator.
func (m *Manager) commitChange(ctx context.Context, c databaseChange) error {
	set := m.Partitions
	if !set.Ready() {
		return partition.ErrNoLeader
	}
	body := func(number int) []byte {
		commit := command.NewCommit(command.MaxValueBytes, clusterversion.V1)
		if number == 0 {
			commit.Once(c.Session, []byte("+OK\r\n"))
		}
		commit.Execute(0, c.appendOp(nil), 1) // neither op depends on the time
		return commit.Entry()
	}
	// Partition 0 votes no if the session is not new, which means either that an earlier attempt
	// was committed or that the session has expired.
	var prevResult command.Result
	isRetry := func() bool {
		result, isNew := set.Writer.Outcome(set.Partitions()[0], c.Session)
		prevResult = result
		return !isNew
	}
	ctx, cancel := context.WithTimeout(ctx, 2*lastVoteTimeout)
	defer cancel()
	id, err := m.commitInAll(ctx, body, isRetry)
	// A zero ID means that isRetry ended the attempts. Only a stored OK shows that an earlier
	// attempt committed.
	if err == nil && id.IsZero() && prevResult.Status != wire.OK {
		return errExpiredSession
	}
	return err
}
