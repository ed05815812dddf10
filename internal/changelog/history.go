package changelog

import "context"

// This file declares the interface through which tools such as undo, which restores keys to an
// earlier state, read a cluster's change log over the network. The change log has one record for
// each log entry that changed a partition, and is fetched in pages of consecutive records. The Go
// client provides the implementation.

// HistoryOptions configure a History. All fields are optional.
type HistoryOptions struct {
	// Flags is a bitmask of request flags. For example, wire.HistoryCommands requests the changes
	// as Redis commands instead of in their internal encoding.
	Flags uint8
	// WaitMs is how long Read waits for the first record of a page. If it is zero, Read does not
	// wait.
	WaitMs int64
	// Lazy allows Read to avoid loading a large record into memory. The record's changes are then
	// streamed through Record.Unread, which remains valid until the context passed to Read is done.
	Lazy bool
	// Search allows nodes to omit records that do not match this text (see Search.Text). It
	// requires the wire.HistoryUndo flag. The caller must still filter the result.
	Search []byte
	// KnownGap reports whether the caller already expects the records after the given index to be
	// missing. If so, Read does not wait for nodes that are down.
	KnownGap func(partition int, after uint64) bool
}

// History reads the change log of a running cluster. If no server responds, its methods keep
// retrying until the context is done.
type History interface {
	Source
	// Ends returns the current end of every partition's log. A Position holds one log index for
	// each partition.
	Ends(ctx context.Context) (Position, error)
	// EndsAfter is like Ends, but returns an error if reading cannot resume at from.
	EndsAfter(ctx context.Context, from Position) (Position, error)
	// EndsOf returns the current end of each of the given partitions, along with the partitions
	// that have been split off from it.
	EndsOf(ctx context.Context, partitions []int) ([]End, error)
	// FormatPosition and ParsePosition convert a position to and from its text form, which also
	// identifies the cluster.
	FormatPosition(Position) string
	ParsePosition(text string) (Position, error)
}

// A Handle gives this module access to the change log through a client.Client, which embeds one. Its
// methods are unexported, so it adds nothing to the public API. F is the client's type for a feed,
// which this package cannot import.
type Handle[F any] struct {
	open func(HistoryOptions) History
	feed func(History, Position) F
}

// NewHandle returns a Handle on which OpenHistory calls open, and OpenFeed calls feed.
func NewHandle[F any](open func(HistoryOptions) History, feed func(History, Position) F) Handle[F] {
	return Handle[F]{open, feed}
}

func (h Handle[F]) handle() Handle[F] { return h }

// Holder is implemented by *client.Client.
type Holder[F any] interface{ handle() Handle[F] }

// OpenHistory returns a reader for the change log of a running cluster.
func OpenHistory[F any](db Holder[F], o HistoryOptions) History { return db.handle().open(o) }

// OpenFeed returns a feed that reads from source, whose pages must contain commands, starting after
// the given position.
func OpenFeed[F any](db Holder[F], source History, after Position) F {
	return db.handle().feed(source, after)
}
