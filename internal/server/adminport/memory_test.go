package adminport

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/prakashpandey/vegadb/internal/base/budget"
)

func TestServeWithMemory_RepeatsOnlyAGetWhoseResponseDoesNotFit(t *testing.T) {
	const limit, size = 8 << 20, 3 << 20 // the response is larger than the reserve for operators
	for method, wantRuns := range map[string]int{http.MethodGet: 2, http.MethodPost: 1} {
		synctest.Test(t, func(t *testing.T) {
			buffers := budget.New(func() int64 { return limit })
			var other budget.Account
			other.Open(buffers)
			unread := other.Lease()
			unread.Force(limit)
			runs := 0
			respond := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				runs++
				w.WriteHeader(http.StatusCreated)
				w.Write(make([]byte, size))
			})
			w := httptest.NewRecorder()
			go serveWithMemory(buffers, respond, w, httptest.NewRequest(method, "/", nil))
			synctest.Wait()
			unread.Close()
			synctest.Wait()
			if runs != wantRuns || w.Code != http.StatusCreated || w.Body.Len() != size || buffers.Used() != 0 {
				t.Errorf("%s: %d runs sent status %d with %d bytes and left %d charged, want %d, 201, %d and 0",
					method, runs, w.Code, w.Body.Len(), buffers.Used(), wantRuns, size)
			}
		})
	}
}
