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
	// Prefix restricts the scan to keys that start with it. The report groups keys by prefix, and
	// each character in Separators ends a prefix, as ":" does in "user:1".
	var body struct{ Prefix, Separators string }
	if !c.mayRead(w) || !readJSON(w, r, &body, maxRequestBytes) {
		return
	}
	if err := request.AuthorizeMemoryScan(userOf(r)); err != nil {
		http.Error(w, err.Error(), http.StatusForbidden)
		return
	}
	select {
	// scanning is a semaphore with capacity maxScans. Reject the request rather than wait for a
	// slot.
	case c.scanning <- struct{}{}:
		defer func() { <-c.scanning }()
	default:
		fail(w, errBusy)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	send := func(report any) error {
		// streamingWriter extends the write deadline on every write, so that a long scan does not
		// time out.
		if err := json.NewEncoder(streamingWriter{w}).Encode(report); err != nil {
			return err
		}
		return http.NewResponseController(w).Flush()
	}
	scan := keystats.Request{Prefix: []byte(body.Prefix), Separators: body.Separators}
	if err := c.opts.ScanMemory(r.Context(), userOf(r), scan, send); err != nil {
		// The HTTP status may already have been sent, so report the error as the last line. A
		// failure to send it is ignored, because the browser may have disconnected.
		_ = send(map[string]string{"problem": err.Error()})
	}
}
