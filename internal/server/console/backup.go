package console

import (
	"fmt"
	"net/http"
	"time"

	"github.com/prakashpandey/vegadb/internal/auth"
)

// pieceWithin is the time in which the browser must take each part of a backup.
const pieceWithin = time.Minute

// backup sends a backup of all partitions as a tar archive, which the browser stores. It is a form
// of the page and no script's request, so that the browser need not keep it in memory.
func (c *Console) backup(w http.ResponseWriter, r *http.Request) {
	user := userOf(r)
	if !user.MayAdmin() {
		http.Error(w, user.Deny(r.URL.Path, auth.Administer).Error(), http.StatusForbidden)
		return
	}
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
	c.opts.Logger.Info("a user takes a backup in the console", "user", user.Name, "remote", r.RemoteAddr)
	if err := c.opts.Backup(r.Context(), slowResponse{w}); err != nil {
		c.opts.Logger.Warn("a backup in the console has failed", "error", err)
		panic(http.ErrAbortHandler) // so that the browser does not take the archive for complete
	}
}

// slowResponse is a response that may take long, as long as the browser keeps reading.
type slowResponse struct{ w http.ResponseWriter }

func (p slowResponse) Write(data []byte) (int, error) {
	if err := http.NewResponseController(p.w).SetWriteDeadline(time.Now().Add(pieceWithin)); err != nil {
		return 0, err
	}
	return p.w.Write(data)
}
