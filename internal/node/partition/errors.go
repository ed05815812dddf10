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

// NotLeaderError is returned for a request that only the partition's leader can execute, when
// another node is the leader. The request was not executed and never will be.
type NotLeaderError struct {
	Partition int
	Leader    ring.NodeID // the leader, as far as this node knows
	Addr      string      // the leader's client address, as host:port
	// RedisClusterAddr is the leader's address for Redis Cluster clients, or "" if it does not have
	// one.
	RedisClusterAddr string
}

func (e *NotLeaderError) Error() string {
	return fmt.Sprintf("partition %d is led by the node at %s", e.Partition, e.Addr)
}

// ErrNoLeader is returned when this node does not know of a leader for the partition, for example
// during an election or when there is no quorum. The request was not executed and never will be.
var ErrNoLeader = errors.New("the partition currently has no leader; try again in a moment")

// detailedError matches a sentinel error such as ErrNoLeader, but has a more specific message.
type detailedError struct {
	kind error
	text string
}

func (e *detailedError) Error() string { return e.text }
func (e *detailedError) Unwrap() error { return e.kind }

// ErrTransferring is the form of ErrNoLeader that a node returns just after it has started to
// transfer its leadership. Submit still accepts writes in that state, and redirects them as soon as
// the new leader is known.
var ErrTransferring error = &detailedError{
	ErrNoLeader, "the partition is changing its leader, so nothing was executed; try again in a moment",
}

// NoLeaderError returns an error that matches ErrNoLeader and names the partition.
func NoLeaderError(partition int) error {
	const format = "partition %d has no leader at present, so nothing was executed; a majority of its " +
		"replicas may be unavailable"
	return &detailedError{ErrNoLeader, fmt.Sprintf(format, partition)}
}

// ErrUnknownOutcome is returned for a write if the leader changed or stalled before the write was
// known to be committed. The write may or may not take effect.
var ErrUnknownOutcome = errors.New("the leader has changed or stalled, and the write may or may not have taken effect")

// ErrNotHere is returned for a read if this node does not have a readable replica of the partition
// and does not know its leader.
var ErrNotHere = errors.New("this node has no readable replica of the partition")

// ErrCheckFailed means that a write to several partitions was not executed because one of its
// checks failed.
var ErrCheckFailed = errors.New("a key has changed")

// ErrLocked is returned for a request that waited too long for a prepared transaction to release
// its locks. The request was not executed.
var ErrLocked = errors.New(
	"a transaction across partitions has locked the key and is waiting for a partition that has no leader; try again")

// LockedError returns an error that matches ErrLocked and names the participants of the transaction
// that holds the locks l. If l is nil, it returns ErrLocked itself.
func LockedError(l *Locks) error {
	if l == nil {
		return ErrLocked
	}
	const format = "a transaction across the partitions %v has locked the key, so nothing was executed; " +
		"one of them, or partition 0, may have lost its majority"
	return &detailedError{ErrLocked, fmt.Sprintf(format, l.Participants)}
}

// ErrClockBehind is returned for a txn.Prepare, the first phase of a cross-partition transaction,
// if its timestamp is far ahead of this node's clock. Rejecting it keeps a wrong clock from
// affecting other partitions.
var ErrClockBehind = errors.New("the clock of a partition's leader is more than 10 s behind the " +
	"transaction's timestamp")

// ErrAddressClaimed is returned for writes while another cluster expects one of its members at this
// node's address (see peers.Own.AddressClaimed). This usually means that the node lost its disk and
// was restarted without --join.
var ErrAddressClaimed = errors.New("this node is rejecting writes because members of another cluster " +
	"expect one of their nodes at its peer address; see its log or /readyz")

// NoReplicasError returns the error for a write that would be stored on too few replicas. The write
// was not executed.
func NoReplicasError(view *meta.State) error {
	reason := fmt.Sprintf("the partition has fewer voters than min-replicas (%d): see vega-client cluster status",
		view.MinReplicas())
	if voters := view.Forming(); voters > 0 {
		reason = wire.FormingText(voters)
	}
	return wire.NewError(wire.NoReplicas, "Not enough good replicas to write: "+reason)
}

// StatusOf translates an error from the node or its log into the status and message that are sent
// to a client. ok is false for any other error, including one that is already a *wire.Error.
func StatusOf(err error) (status wire.Status, text string, ok bool) {
	var notLeader *NotLeaderError
	switch {
	case errors.Is(err, wal.ErrBusy):
		status = wire.Busy
	case errors.Is(err, wal.ErrNoSpace):
		return wire.NoSpace, "no disk space for the log; reads still work, and writes will resume when " +
			"space is available", true
	case errors.Is(err, wal.ErrTooLarge):
		return wire.TooLarge, "the write exceeds the maximum size of a log record; split it, or raise " +
			"max-value-bytes or log-segment-bytes (the maximum is the former or half of the latter, up to 1 GiB)", true
	case errors.Is(err, wal.ErrClosed):
		return wire.ShuttingDown, "the server is shutting down", true
	case errors.Is(err, memory.ErrLimit):
		status = wire.MemoryLimit
	case errors.Is(err, ErrNoLeader), errors.Is(err, ErrNotHere), errors.Is(err, ErrAddressClaimed),
		errors.Is(err, ErrLocked), errors.Is(err, ErrClockBehind):
		status = wire.Unavailable
	case errors.Is(err, ErrUnknownOutcome):
		status = wire.UnknownOutcome
	case errors.As(err, &notLeader):
		status = wire.NotLeader
	case errors.Is(err, nodeapi.ErrNotClustered), errors.Is(err, nodeapi.ErrNotPersistent):
		status = wire.Unsupported
	default:
		return 0, "", false
	}
	return status, err.Error(), true
}

// WithStatus returns an error that matches both err and the *wire.Error that StatusOf derives from
// it. It returns err unchanged if StatusOf does not recognize it.
func WithStatus(err error) error {
	status, text, ok := StatusOf(err)
	if !ok {
		return err
	}
	return &detailedError{errors.Join(err, wire.NewError(status, text)), err.Error()}
}
