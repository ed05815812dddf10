package client

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A FeedTransaction is one atomic write delivered by a [Feed]. It corresponds to a single command,
// an EXEC, a script or a flush.
type FeedTransaction struct {
	Time time.Time // commit time, according to a leader's clock
	// Commands lists the changes in the order in which they took effect. Executing them against a
	// copy of the data reproduces the transaction.
	Commands []FeedCommand
}

// A FeedCommand describes a change in the form of a Redis command. It is not necessarily the
// command that the writer sent. For example, INCR is reported as SET, SPOP is reported as SREM, and
// XADD includes the ID that was assigned to the new entry. See docs/change-feed.md.
type FeedCommand struct {
	// Database is the number of the database to which the command applies, or -1 for FLUSHALL and
	// SWAPDB.
	Database int
	// Args holds the command name in upper case, followed by the arguments.
	Args [][]byte
	// Keys lists the keys that the command reads or modifies. It is empty for a flush or a swap.
	Keys []string
	// Time is the time against which the command evaluated expiry. Relative times in Args, as in
	// HEXPIRE, are measured from it.
	Time time.Time
}

// Name returns the name of the command, such as "HSET".
func (c *FeedCommand) Name() string { return string(c.Args[0]) }

// A Feed delivers every change made to a cluster, across all databases. Create one with
// [Client.Feed]. A Feed is not safe for concurrent use.
type Feed struct {
	source changelog.History
	merger *changelog.Merger
}

// Feed opens a change feed:
//
//	feed, err := c.Feed(ctx)
//	if err != nil {
//		return err
//	}
//	for t, err := range feed.Transactions(ctx) {
//		if err != nil {
//			return err
//		}
//		store(t.Commands, feed.Position())
//	}
//
// The feed delivers every write that begins after Feed returns. Each write is delivered exactly
// once and in its entirety, even if nodes fail or partitions move or split. To resume from a saved
// [Feed.Position] instead, pass the [After] option. The user must have permission to run SYNC, and
// GET and DUMP on all keys.
//
// The nodes retain changes for the duration given by the history setting (one hour by default),
// whether or not any program reads them. A feed that needs older changes fails with [ErrCompacted].
// If the cluster has lost writes that the feed has already delivered, for example because it was
// rolled back to an earlier copy, the feed fails with [ErrOtherTimeline].
func (c *Client) Feed(ctx context.Context, opts ...Option) (*Feed, error) {
	source := &historyReader{c: c}
	source.Flags = wire.HistoryCommands
	source.WaitMs = watchWait.Milliseconds()
	startPosition := func() (changelog.Position, error) { return source.Newest(ctx) }
	for _, o := range opts {
		if o.kind != optAfter {
			return nil, changeLogError(wire.InvalidArgument, o.unsupportedText())
		}
		startPosition = func() (changelog.Position, error) {
			position, err := source.ParsePosition(o.text)
			if err == nil {
				_, err = source.EndsAfter(ctx, position)
			}
			return position, err
		}
	}
	position, err := startPosition()
	if err != nil {
		return nil, err
	}
	return newFeed(source, position), nil
}

// newFeed returns a feed that reads from source, starting after the given position. The source must
// be configured to return pages that contain commands.
func newFeed(source changelog.History, after changelog.Position) *Feed {
	return &Feed{source, changelog.NewMerger(after)}
}

// errBreak stops changelog.Follow when the caller breaks out of its loop.
var errBreak = errors.New("iteration stopped")

// Transactions returns an iterator that yields transactions in a serial order as they are
// committed. Writes to the same key appear in real-time order, but independent writes to different
// partitions may not.
//
// The iterator blocks until the next transaction is available, and keeps retrying while no server
// responds. Unless the caller breaks out of the loop, it always ends by yielding an error, which
// matches [ErrCanceled] if ctx is done. After a break, another call to Transactions resumes with
// the next transaction.
func (f *Feed) Transactions(ctx context.Context) iter.Seq2[FeedTransaction, error] {
	return func(yield func(FeedTransaction, error) bool) {
		err := changelog.Follow(ctx, f.source, f.merger, func(t *changelog.Transaction) error {
			commands, err := t.Commands()
			if err == nil && len(commands) > 0 && !yield(transactionOf(t.Time(), commands), nil) {
				return errBreak
			}
			return err
		}, nil)
		if err == ctx.Err() {
			err = &Error{Op: wire.OpHistory.Name(), Status: statusCanceled, Cause: err}
		}
		if _, forked := errors.AsType[*changelog.TimelineError](err); forked {
			err = positionError(err)
		}
		if err != errBreak {
			yield(FeedTransaction{}, err)
		}
	}
}

// transactionOf converts commands from the change log to their public form.
func transactionOf(unixMilli int64, commands []changelog.Command) FeedTransaction {
	t := FeedTransaction{Time: time.UnixMilli(unixMilli), Commands: make([]FeedCommand, len(commands))}
	for i, c := range commands {
		t.Commands[i] = FeedCommand{Database: c.Database, Args: c.Args, Time: time.UnixMilli(c.Time)}
		for _, argIndex := range c.Keys {
			t.Commands[i].Keys = append(t.Commands[i].Keys, string(c.Args[argIndex]))
		}
	}
	return t
}

// Position returns the position after the last transaction that [Feed.Transactions] has yielded.
// Pass it to [After] to resume the feed later.
//
// Store the position together with the data that you derive from the feed, so that a restarted
// program neither misses a transaction nor processes one twice.
func (f *Feed) Position() string { return f.source.FormatPosition(f.merger.Position()) }
