package console

import (
	"encoding/json"
	"net/http"

	"github.com/prakashpandey/vegadb/internal/protocol/keystats"
	"github.com/prakashpandey/vegadb/internal/request"
)

// maxScans is the maximum number of concurrent memory scans per console. Each scan uses a few MiB.
const maxScans = 2

// memory serves /console/memory. It scans all keys that the user may read, and streams the response
// as lines of JSON, each holding the cumulative report so far. The browser cancels the scan by
// closing the connection.
func (c *Console) memory(w http.ResponseWriter, r *http.Request) {
	var body struct{ Prefix, Separators string }
	if !c.mayRead(w) || !readJSON(w, r, &body, maxRequestBytes) {
		return
	}
	if err := request.AuthorizeMemoryScan(userOf(r)); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	select {
	case c.scanning <- struct{}{}:
		defer func() { <-c.scanning }()
	default:
		fail(w, errBusy)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	send := func(report any) error {
		if err := json.NewEncoder(streamingWriter{w}).Encode(report); err != nil {
			return err
		}
		return http.NewResponseController(w).Flush()
	}
	scan := keystats.Request{Prefix: []byte(body.Prefix), Separators: body.Separators}
	if err := c.opts.ScanMemory(r.Context(), userOf(r), scan, send); err != nil {
		_ = send(map[string]string{"problem": err.Error()}) // the browser may have disconnected
	}
}
