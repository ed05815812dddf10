package changelog

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/rawclient"
)

// HistoryOptions configure a History. All fields are optional.
type HistoryOptions struct {
	Flags uint8 // Flags is a bitmask of request flags, such as wire.HistoryCommands and wire.HistoryConfirm.
	// WaitMs is how long Read waits for the first record of a page. If it is zero, Read does not
	// wait.
	WaitMs int64
	// Lazy allows Read to leave the ops of a large record out of memory and expose them through
	// Record.Unread, which remains valid until the context passed to Read is done.
	Lazy bool
	// Search allows nodes to omit records that do not match this text (see Search.Text). It
	// requires the wire.HistoryUndo flag. Nodes running release 0.3.0 return all records, so the
	// caller must still filter the result.
	Search []byte
	// KnownGap reports whether the caller already expects the records after the given index to be
	// missing. If so, Read does not wait for nodes that are down.
	KnownGap func(partition int, after uint64) bool
}

// History reads the change log of a running cluster. If no server responds, its methods keep
// retrying until the context is done.
type History interface {
	Source
	// Ends returns the current end of every partition's log.
	Ends(ctx context.Context) (Position, error)
	// EndsAfter is like Ends, but returns an error if reading cannot resume at from.
	EndsAfter(ctx context.Context, from Position) (Position, error)
	// EndsOf returns the ends of the given partitions, including their splits.
	EndsOf(ctx context.Context, partitions []int) ([]End, error)
	// FormatPosition and ParsePosition convert a position to and from its text form, which also
	// identifies the cluster.
	FormatPosition(Position) string
	ParsePosition(text string) (Position, error)
}

// OpenHistory returns a reader for the change log of a running cluster. db must be a
// *client.Client. The client's internal API implements a History method, which is reached through a
// type assertion because rawclient.API cannot refer to the types of this package.
func OpenHistory(db rawclient.Holder, o HistoryOptions) History {
	return rawclient.Of(db).(interface{ History(HistoryOptions) History }).History(o)
}
