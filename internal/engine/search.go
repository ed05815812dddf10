package engine

import (
	"runtime"

	"github.com/prakashpandey/vegadb/internal/request"
)

// executeSearch returns a task, a function that the caller runs on a new goroutine to write the
// reply, for a search query such as FT.SEARCH. It also handles commands such as FT.DROPINDEX DD,
// which delete the indexed documents. For those, the search service only lists the documents' keys,
// and DropWithDocuments deletes them and the index.
//
// The other FT.* commands change only index definitions. They run like transactions, in package
// optimistic, and do not come here.
func (c *conn) executeSearch(r *request.Request) task {
	if r.Commands[0].DeletesDocuments() {
		documents := func(r *request.Request, later *request.Reply) (found request.Documents, err error) {
			err = r.WithMemory(later, func() (err error) {
				found, err = c.engine.search.Documents(r, c.client, later.Lease)
				return err
			})
			return found, err
		}
		return c.connectJobs().DropWithDocuments(r, c.plan.Target, documents)
	}
	// Copy the request, because the task runs after Execute has returned.
	saved := new(request.Copy)
	saved.Set(r)
	return c.engine.repeatable(r, func(later *request.Reply) error {
		growStack()
		return c.engine.search.Execute(&saved.Request, c.client, later)
	})
}

// growStack grows the stack of a new goroutine up front, while there is little on it to copy.
// Without it, the stack doubles several times during a search, which accounted for 7% of the CPU
// time of short searches.
//
//go:noinline
func growStack() {
	var frame [10 << 10]byte
	runtime.KeepAlive(&frame)
}
