package engine

import "github.com/prakashpandey/vegadb/internal/request"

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
		return c.engine.search.Execute(&kept.Request, c.client, later)
	}
}
