package client

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Transaction is one atomic write in a Feed: a single command, an EXEC, a script or a flush.
type Transaction struct {
	Time time.Time // when it was committed, by the clock of a leader
	// Commands have taken effect, in this order. Executed on a copy of the data, they make the same changes.
	Commands []Command
}

// Command is a change in the form of a Redis command. It is not always the one that the writer has sent: INCR
// becomes SET, SPOP becomes SREM, and XADD has the ID of its entry. See docs/change-feed.md.
type Command struct {
	Database int       // -1 for FLUSHALL and SWAPDB
	Args     [][]byte  // the name in capitals, and the arguments
	Keys     []string  // that it reads or changes. A flush or a swap has none
	Time     time.Time // at which it has judged expiry. Relative times, as in HEXPIRE, count from here
}

// Name returns the name of the command, such as "HSET".
func (c *Command) Name() string { return string(c.Args[0]) }

// Feed delivers all changes of a cluster, in all databases. It is not safe for concurrent use.
type Feed struct {
	source changelog.History
	merger *changelog.Merger
}

// Feed begins a change feed:
//
//	feed, err := c.Feed(ctx)
//	if err != nil { return err }
//	for t, err := range feed.Transactions(ctx) {
//		if err != nil { return err }
//		store(t.Commands, feed.Position())
//	}
//
// It has every write that begins after Feed has returned, once and whole, also if nodes fail, and if partitions
// move or split. After continues from a Position instead.
//
// The nodes keep the changes for an hour by default (the setting history), whether or not a program reads them. A
// feed that needs older ones gets ErrCompacted. If the cluster has lost writes that the feed has delivered, for
// example because it was set back to a copy, the error is ErrOtherTimeline. The user needs the rights for GET and
// DUMP on all keys.
func (c *Client) Feed(ctx context.Context, opts ...Option) (*Feed, error) {
	source := &historyReader{c: c}
	source.Flags = wire.HistoryCommands
	source.WaitMs = watchWait.Milliseconds()
	begin := func() (changelog.Position, error) { return source.Newest(ctx) }
	for _, o := range opts {
		if o.kind != optAfter {
			return nil, changeLogError(wire.InvalidArgument, o.misplaced())
		}
		begin = func() (changelog.Position, error) {
			position, err := source.ParsePosition(o.text)
			if err == nil {
				_, err = source.EndsAfter(ctx, position)
			}
			return position, err
		}
	}
	position, err := begin()
	if err != nil {
		return nil, err
	}
	return &Feed{source, changelog.NewMerger(position)}, nil
}

// FeedOf returns a feed that continues after a position. The pages of source must contain commands.
func (rawClient) FeedOf(source changelog.History, after changelog.Position) *Feed {
	return &Feed{source, changelog.NewMerger(after)}
}

// errBreak ends a changelog.Follow.
var errBreak = errors.New("the loop has ended")

// Transactions returns the transactions as they are committed, in a serial order. The writes of one key are in
// the order of real time; single writes in different partitions may not be.
//
// The loop ends with an error, also when ctx ends. After a break, another call continues with the next
// transaction. While no server answers, Transactions keeps trying.
func (f *Feed) Transactions(ctx context.Context) iter.Seq2[Transaction, error] {
	return func(yield func(Transaction, error) bool) {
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
			yield(Transaction{}, err)
		}
	}
}

func transactionOf(at int64, commands []changelog.Command) Transaction {
	t := Transaction{Time: time.UnixMilli(at), Commands: make([]Command, len(commands))}
	for i, c := range commands {
		t.Commands[i] = Command{Database: c.Database, Args: c.Args, Time: time.UnixMilli(c.Time)}
		for _, place := range c.Keys {
			t.Commands[i].Keys = append(t.Commands[i].Keys, string(c.Args[place]))
		}
	}
	return t
}

// Position returns the place after the last transaction that Transactions has returned, for After. Store it
// together with the data that you derive from the feed, so that a restarted program neither misses a transaction
// nor sees one twice.
func (f *Feed) Position() string { return f.source.FormatPosition(f.merger.Position()) }
