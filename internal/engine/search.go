package engine

import (
	"runtime"

	"github.com/prakashpandey/vegadb/internal/request"
)

// executeSearch returns the task of a query, or of a command that deletes the documents of an index. The other
// FT.* commands are ordinary jobs.
func (c *conn) executeSearch(r *request.Request) task {
	if r.Commands[0].DeletesDocuments() {
		return c.connectJobs().DropWithDocuments(r, c.plan.Target, func(r *request.Request) ([][]byte, error) {
			return c.engine.search.Keys(r, c.client)
		})
	}
	kept := new(request.Copy)
	kept.Set(r)
	return func(later *request.Reply) error {
		growStack()
		return c.engine.search.Execute(&kept.Request, c.client, later)
	}
}

// growStack grows the stack of a new goroutine while there is little on it to copy. Otherwise it
// would double several times in the middle of a search, which took 7% of the CPU of short searches.
//
//go:noinline
func growStack() {
	var frame [10 << 10]byte
	runtime.KeepAlive(&frame)
}
