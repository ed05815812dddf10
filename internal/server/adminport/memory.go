package adminport

import (
	"net/http"

	"github.com/prakashpandey/vegadb/internal/base/budget"
)

// serveWithMemory calls next, and charges its response to buffers for as long as a slow client keeps
// it in memory. Handlers build a response and pass it to one call of Write. If the response to a GET
// does not fit, it is discarded, and the handler runs again after a wait. Any other request may have
// had an effect, so its response overdraws the budget instead.
func serveWithMemory(buffers *budget.Budget, next http.Handler, w http.ResponseWriter, r *http.Request) {
	var account budget.Account
	account.Open(buffers)
	defer account.Close()
	lease := account.Lease()
	lease.UseReserve()
	header := w.Header().Clone()
	for {
		out := &chargedWriter{ResponseWriter: w, lease: &lease, mayRefuse: r.Method == http.MethodGet}
		next.ServeHTTP(out, r)
		short, isShort := lease.Err().(budget.Short)
		if !isShort {
			out.commit()
			return
		}
		for name := range w.Header() { // forget the headers of the discarded response
			if header[name] == nil {
				w.Header().Del(name)
			}
		}
		if err := lease.Wait(r.Context(), short.Need); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
	}
}

// A chargedWriter charges each piece of a response while it is being sent.
type chargedWriter struct {
	http.ResponseWriter
	lease     *budget.Lease
	mayRefuse bool
	status    int // held back until the response is certain to be sent; 0 means 200
	committed bool
}

func (w *chargedWriter) WriteHeader(status int) { w.status = status }

func (w *chargedWriter) Write(p []byte) (int, error) {
	if !w.mayRefuse || w.committed {
		w.lease.Force(len(p))
	} else if w.lease.Err() != nil || !w.lease.Grow(len(p)) {
		return 0, w.lease.Err()
	}
	defer w.lease.Shrink(len(p))
	w.commit()
	return w.ResponseWriter.Write(p)
}

// commit sends the status, after which the response can no longer be discarded.
func (w *chargedWriter) commit() {
	if !w.committed && w.status != 0 {
		w.ResponseWriter.WriteHeader(w.status)
	}
	w.committed = true
}

// Unwrap lets an http.ResponseController set deadlines, and flush what has been written.
func (w *chargedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
