package console

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/request"
)

// historyTimeout limits a search of the change log. It must be shorter than the admin server's
// write timeout of 90 seconds.
const historyTimeout = time.Minute

type historyRequest struct {
	Database int    `json:"database"`
	Key      []byte `json:"key"`
}

// history serves /console/history. It lists the changes to a key by searching the change log, the
// on-disk record of recent writes. Only one search runs at a time, and a search stops when the
// browser cancels its request.
func (c *Console) history(w http.ResponseWriter, r *http.Request) {
	if denial := request.AuthorizeHistory(userOf(r)); denial != nil {
		http.Error(w, denial.Error(), http.StatusForbidden)
		return
	}
	var query historyRequest
	if !c.mayRead(w) || !readJSON(w, r, &query, maxKeyRequestBytes) {
		return
	}
	if query.Database < 0 || query.Database >= database.Max {
		http.Error(w, "no such database", http.StatusBadRequest)
		return
	}
	select {
	case c.searchingLog <- struct{}{}:
		defer func() { <-c.searchingLog }()
	case <-time.After(commandTimeout):
		fail(w, errBusy)
		return
	case <-r.Context().Done():
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), historyTimeout)
	defer cancel()
	history, err := c.opts.History(ctx, query.Database, query.Key)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("the search is taking too long for the console; use vega-client history instead (%w)", err)
	}
	respond(w, history, err)
}
