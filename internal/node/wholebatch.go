package node

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// FLUSHALL, FLUSHDB, SWAPDB and the barrier of a backup in a cluster. Each is one batch that locks all
// partitions whole. It reads nothing, so it needs no reservation and no check.

const (
	// A batch stops all writes while a vote is missing. So its first attempt waits only briefly. Each further
	// one waits twice as long, after a pause.
	firstPatience, lastPatience = 200 * time.Millisecond, 2 * time.Second
)

// errSplitting refuses a batch for all partitions while the coordinator does not know a new one. Never change it.
var errSplitting = wire.NewError(wire.Unavailable,
	"a partition is being split, and nothing was executed; try again")

// commitWhole commits a batch in all partitions, and repeats it after passing errors until ctx ends. This node is
// the coordinator. body returns the part of a partition. done is called after a vote of no, and reports whether
// the batch is no longer needed; then the id is zero.
func (n *Node) commitWhole(ctx context.Context, body func(number int) []byte, done func() bool) (txn.ID, error) {
	var pause backoff.Pause
	for patience := firstPatience; ; {
		id, err := n.attemptWhole(ctx, body, patience)
		silent, isSilent := errors.AsType[*coordinator.UnavailableError](err)
		switch {
		case isSilent:
			patience = min(2*patience, lastPatience)
			err = wire.NewError(wire.Unavailable, silent.Error())
		case errors.Is(err, coordinator.ErrMoved):
			err = errSplitting
		case !errors.Is(err, coordinator.ErrConflict):
			return id, err
		case done():
			return txn.ID{}, nil
		default:
			err = partition.ErrLocked
		}
		if !pause.Sleep(ctx, wholePauses) {
			return txn.ID{}, err
		}
	}
}

func (n *Node) attemptWhole(
	ctx context.Context, body func(number int) []byte, patience time.Duration,
) (id txn.ID, err error) {
	select {
	case n.transactions.WholeTurn <- struct{}{}:
		defer func() { <-n.transactions.WholeTurn }()
	case <-ctx.Done():
		return id, partition.ErrLocked
	}
	b := coordinator.Batch{AllKeys: true, Timeout: patience, Locked: func(locked txn.ID) { id = locked }}
	b.Owner = coordinator.Urgent
	slots := n.Slots().Load()
	for number := range slots.Len() {
		_, last := slots.Range(number)
		b.Parts = append(b.Parts, coordinator.Part{Partition: number, LastSlot: last, Body: body(number)})
	}
	err = n.transactions.Commit(ctx, &b)
	return id, err
}

// beginBarrier is BeginBackup in a cluster.
func (n *Node) beginBarrier(ctx context.Context) (id txn.ID, partitions int, err error) {
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	noBody := func(number int) []byte {
		partitions = number + 1
		return nil
	}
	id, err = n.commitWhole(ctx, noBody, func() bool { return false })
	if errors.Is(err, partition.ErrUnknownOutcome) {
		err = partition.ErrNoLeader // a barrier changes nothing, so the client may ask again
	}
	return id, partitions, err
}

// databaseChange is a flush or a swap. It is the body of peers.CallChangeDatabases.
type databaseChange struct {
	Swap    bool
	A, B    int // a flush has only A, which may be database.All
	Session command.Session
}

// changeResult is the reply to peers.CallChangeDatabases.
type changeResult struct {
	Status wire.Status
	Text   string
}

// errExpiredSession refuses a write that may be a retry. Never change it.
var errExpiredSession = wire.NewError(wire.SessionExpired, "the session is too old to recognize a retry")

// changeDatabases lets the coordinator execute a change. Partition 0 stores its session, so the change takes effect
// once, although it is repeated after the end of a coordinator. by is nil if the client has no session.
func (n *Node) changeDatabases(ctx context.Context, c databaseChange, by *command.Session) error {
	if by != nil {
		c.Session = *by
	} else {
		c.Session.Seq = 1
		binary.BigEndian.PutUint64(c.Session.ID[:], uint64(n.Now()))
		if _, err := io.ReadFull(n.opts.Rand, c.Session.ID[8:]); err != nil {
			return fmt.Errorf("create a session: %w", err)
		}
	}
	deadline := time.Now().Add(flushTimeout)
	uncertain := false
	var pause backoff.Pause
	for {
		err := n.changeAtCoordinator(ctx, c)
		if err == nil {
			return nil
		}
		uncertain = uncertain || err.Status == wire.UnknownOutcome
		passes := err.Status.Retry() != wire.RetryNone || err.Status == wire.UnknownOutcome
		switch {
		case passes && time.Now().Before(deadline) && n.Ready() && pause.Sleep(ctx, wholePauses):
		case uncertain:
			return partition.ErrUnknownOutcome
		case err.Status == wire.NotLeader:
			return partition.ErrNoLeader
		default:
			return err
		}
	}
}

// changeAtCoordinator makes one attempt, here or on another node.
func (n *Node) changeAtCoordinator(ctx context.Context, c databaseChange) *wire.Error {
	leader := n.transactions.leader(0)
	switch {
	case leader.IsZero():
		return WireError(partition.ErrNoLeader)
	case leader == n.dir.Node:
		return WireError(n.commitChange(ctx, c))
	}
	ctx, cancel := context.WithTimeout(ctx, flushTimeout)
	defer cancel()
	var result changeResult
	reply, err := json.Marshal(c)
	if err == nil {
		reply, err = n.network.CallNode(ctx, leader, peers.CallChangeDatabases, reply)
	}
	if err != nil || json.Unmarshal(reply, &result) != nil {
		return WireError(partition.ErrUnknownOutcome)
	}
	if result.Status == wire.OK {
		return nil
	}
	return wire.NewError(result.Status, result.Text)
}

// handleChange answers peers.CallChangeDatabases.
func (n *Node) handleChange(ctx context.Context, body []byte) ([]byte, error) {
	var c databaseChange
	if err := json.Unmarshal(body, &c); err != nil {
		return nil, err
	}
	exists := func(db int) bool { return db >= 0 && db < database.Count }
	if !exists(c.B) || !exists(c.A) && (c.Swap || c.A != database.All) {
		return nil, fmt.Errorf("there is no such database: %s", body)
	}
	var result changeResult
	if err := WireError(n.commitChange(ctx, c)); err != nil {
		result = changeResult{err.Status, err.Text}
	}
	return json.Marshal(result)
}

// commitChange commits a change on the coordinator.
func (n *Node) commitChange(ctx context.Context, c databaseChange) error {
	if !n.Ready() {
		return partition.ErrNoLeader
	}
	op := command.AppendFlush(nil, c.A)
	if c.Swap {
		op = command.AppendSwap(nil, c.A, c.B)
	}
	body := func(number int) []byte {
		commit := command.NewCommit(command.MaxValueBytes)
		if number == 0 {
			commit.Once(c.Session, []byte("+OK\r\n"))
		}
		commit.Execute(0, op, 1) // neither op depends on the time
		return commit.Entry()
	}
	var first command.Result
	repeated := func() (found bool) {
		result, isNew := n.Outcome(n.partitions[0], c.Session)
		first = result
		return !isNew
	}
	ctx, cancel := context.WithTimeout(ctx, 2*lastPatience)
	defer cancel()
	id, err := n.commitWhole(ctx, body, repeated)
	if err == nil && id.IsZero() && first.Status != wire.OK {
		return errExpiredSession
	}
	return err
}

// wholePauses are those between two attempts of a batch in all partitions. Read only.
var wholePauses = backoff.Bounds{First: 5 * time.Millisecond, Last: 500 * time.Millisecond}
