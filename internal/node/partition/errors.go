package partition

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// NotLeaderError refuses a request that only the leader of a partition can execute. It was not executed and
// will not be.
type NotLeaderError struct {
	Partition int
	Leader    ring.NodeID // the leader, as far as this node knows
	Addr      string      // the leader's address for clients, host:port
	// RedisClusterAddr is its address for clients of Redis Cluster; "": it has none.
	RedisClusterAddr string
}

func (e *NotLeaderError) Error() string {
	return fmt.Sprintf("partition %d is led by the node at %s", e.Partition, e.Addr)
}

// ErrNoLeader refuses a request because this node knows no leader of the partition. For example, an
// election is in progress, or there is no majority. The request was not executed and will not be.
var ErrNoLeader = errors.New("the partition has no leader at present; try again in a moment")

// detailedError matches an error such as ErrNoLeader, but has a different text.
type detailedError struct {
	kind error
	text string
}

func (e *detailedError) Error() string { return e.text }
func (e *detailedError) Unwrap() error { return e.kind }

// ErrTransferring is ErrNoLeader on a node that has just transferred its leadership. Submit accepts a write anyway,
// and redirects it as soon as the next leader is known.
var ErrTransferring error = &detailedError{
	ErrNoLeader, "the partition is changing its leader, so nothing was executed; try again in a moment",
}

// NoLeaderError returns ErrNoLeader for a partition.
func NoLeaderError(partition int) error {
	const format = "partition %d has no leader at present, so nothing was executed: it may have no majority"
	return &detailedError{ErrNoLeader, fmt.Sprintf(format, partition)}
}

// ErrUnknownOutcome is the error of a write if its leader has changed or stalled before the write was known to be
// committed. It may or may not take effect.
var ErrUnknownOutcome = errors.New("the leader has changed or stalled, and the write may or may not have taken effect")

// ErrNotHere refuses a read of a partition if this node has no readable replica of it and knows no leader.
var ErrNotHere = errors.New("this node has no readable replica of the partition")

// ErrCheckFailed means that a write to several partitions was not executed, because a check in it failed.
var ErrCheckFailed = errors.New("a key has changed")

// ErrLocked refuses a request that has waited too long for a pending batch. It was not executed.
var ErrLocked = errors.New(
	"a transaction across partitions has locked the key, and waits for a partition without a leader; try again")

// LockedError returns ErrLocked for the batch that has these locks. They may be nil.
func LockedError(l *Locks) error {
	if l == nil {
		return ErrLocked
	}
	const format = "a transaction across the partitions %v has locked the key, so nothing was executed: " +
		"one of them, or partition 0, may have no majority"
	return &detailedError{ErrLocked, fmt.Sprintf(format, l.Participants)}
}

// ErrClockBehind refuses a txn.Prepare whose time is far ahead of this node's clock. Otherwise a wrong clock
// would spread to other partitions.
var ErrClockBehind = errors.New("the clock of a partition's leader is more than 10 s behind that of the transaction")

// ErrAddressClaimed refuses a write while peers.Own.AddressClaimed is set.
var ErrAddressClaimed = errors.New("members of another cluster expect one of their " +
	"nodes at this node's peer address, so it takes no writes: see its log or /readyz")

// NoReplicasError refuses a write that would reach too few disks. It was not executed.
func NoReplicasError(view *meta.State) error {
	why := fmt.Sprintf("the partition has fewer voters than min-replicas (%d): see vega-client cluster status",
		view.MinReplicas())
	if voters := view.Forming(); voters > 0 {
		why = wire.FormingText(voters)
	}
	return wire.NewError(wire.NoReplicas, "Not enough good replicas to write: "+why)
}

// StatusOf returns the status and the text with which a client gets an error of a node or its log. ok is false
// for other errors, and for those that are a *wire.Error already.
func StatusOf(err error) (status wire.Status, text string, ok bool) {
	var elsewhere *NotLeaderError
	switch {
	case errors.Is(err, wal.ErrBusy):
		status = wire.Busy
	case errors.Is(err, wal.ErrNoSpace):
		return wire.NoSpace, "no disk space for the log; reads work, and writes work again when there is space", true
	case errors.Is(err, wal.ErrTooLarge):
		return wire.TooLarge, "the write exceeds the maximum size of a log record; split it, " +
			"or restart with a higher log-segment-bytes (a record has half of it, up to 1 GiB)", true
	case errors.Is(err, wal.ErrClosed):
		return wire.ShuttingDown, "the server is shutting down", true
	case errors.Is(err, memory.ErrLimit):
		status = wire.MemoryLimit
	case errors.Is(err, ErrNoLeader), errors.Is(err, ErrNotHere), errors.Is(err, ErrAddressClaimed),
		errors.Is(err, ErrLocked), errors.Is(err, ErrClockBehind):
		status = wire.Unavailable
	case errors.Is(err, ErrUnknownOutcome):
		status = wire.UnknownOutcome
	case errors.As(err, &elsewhere):
		status = wire.NotLeader
	case errors.Is(err, nodeapi.ErrNotClustered), errors.Is(err, nodeapi.ErrNotPersistent):
		status = wire.Unsupported
	default:
		return 0, "", false
	}
	return status, err.Error(), true
}

// WithStatus returns an error that matches err, and also the *wire.Error that a client gets for it.
func WithStatus(err error) error {
	status, text, ok := StatusOf(err)
	if !ok {
		return err
	}
	return &detailedError{errors.Join(err, wire.NewError(status, text)), err.Error()}
}
