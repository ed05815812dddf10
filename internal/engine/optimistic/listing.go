package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// keyScanner shows the stored keys of a source to a listing, without the changes of the jobs.
type keyScanner interface {
	// reserveAll stops other writes to the partitions that a command is about.
	reserveAll(cmd request.Command) error
	// listingExpired reports whether the job has lost that reservation because it has run for too long.
	listingExpired() bool
	// scan is request.KeySource.Walk, and count returns the number of keys in the selected database. An error
	// of either ends the attempt.
	scan(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64)
	count() int64
	// ShowKind sets the kind of a copy whose value has stayed on another node.
	ShowKind(e *store.Entry)
}
