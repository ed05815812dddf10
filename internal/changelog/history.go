package changelog

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/protocol/rawclient"
)

// HistoryOptions configure a History. All fields are optional.
type HistoryOptions struct {
	Flags  uint8 // wire.HistoryCommands, wire.HistoryConfirm
	WaitMs int64 // for the first record of a page; 0: Read does not wait
	Lazy   bool  // Read may set Record.Unread, which is valid until its context ends
	// Search lets the nodes leave out the records that do not match Search.Text. It needs wire.HistoryUndo. Release
	// 0.3.0 returns all records, so the caller must still filter them.
	Search []byte
	// KnownGap reports whether the caller expects a gap after an index. Read then does not wait for nodes that
	// are down.
	KnownGap func(partition int, after uint64) bool
}

// History reads the change log of a cluster. While no server answers, it retries until the context ends.
type History interface {
	Source
	// Ends returns the newest position of every partition.
	Ends(ctx context.Context) (Position, error)
	// EndsAfter is like Ends, but returns an error unless the cluster can continue after from.
	EndsAfter(ctx context.Context, from Position) (Position, error)
	// EndsOf returns the ends of some partitions, with their splits.
	EndsOf(ctx context.Context, partitions []int) ([]End, error)
	// FormatPosition and ParsePosition convert between a position and its text, which names the cluster.
	FormatPosition(Position) string
	ParsePosition(text string) (Position, error)
}

// OpenHistory returns a reader of the change log of a running cluster. db is a *client.Client, whose internal side
// also has the method below. rawclient.API cannot list it, because its types belong to this package.
func OpenHistory(db rawclient.Holder, o HistoryOptions) History {
	return rawclient.Of(db).(interface{ History(HistoryOptions) History }).History(o)
}
