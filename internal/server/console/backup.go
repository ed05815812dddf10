package console

import (
	"fmt"
	"net/http"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
)

// streamWriteTimeout is the time that the browser has to accept each write of a long-running
// response, such as a backup.
const streamWriteTimeout = time.Minute

// backup serves /console/backup. It streams a backup of all partitions as a tar archive. The page
// requests it by submitting a form rather than from JavaScript, so that the browser saves the
// archive to disk without holding it in memory.
func (c *Console) backup(w http.ResponseWriter, r *http.Request) {
	user := userOf(r)
	if !user.MayAdmin() {
		http.Error(w, user.Deny(r.URL.Path, auth.Administer).Error(), http.StatusForbidden)
		return
	}
	// A backup contains all data, so the console setting must allow reading. mayRead writes the
	// error response if it does not.
	if !c.mayRead(w) {
		return
	}
	if !c.sending.TryLock() {
		http.Error(w, "this node is already sending a backup", http.StatusTooManyRequests)
		return
	}
	defer c.sending.Unlock()

	name := "vegadb-" + c.opts.Clock().UTC().Format("2006-01-02T1504")
	w.Header().Set("Content-Type", "application/x-tar")
	w.Header().Set("Content-Disposition", fmt.Sprintf("attachment; filename=%q", name+".tar"))
	c.opts.Logger.Info("starting a backup from the console", "user", user.Name, "remote", r.RemoteAddr)
	if err := c.opts.Backup(r.Context(), streamingWriter{w}); err != nil {
		c.opts.Logger.Warn("backup from the console failed", "error", err)
		// Abort the response, so that the browser does not mistake the partial archive for a
		// complete one.
		panic(http.ErrAbortHandler)
	}
}

// streamingWriter is a writer for a response that may take arbitrarily long. It extends the write
// deadline before every write, so the response continues as long as the browser keeps reading.
type streamingWriter struct{ w http.ResponseWriter }

func (p streamingWriter) Write(data []byte) (int, error) {
	if err := http.NewResponseController(p.w).SetWriteDeadline(time.Now().Add(streamWriteTimeout)); err != nil {
		return 0, err
	}
	return p.w.Write(data)
}
