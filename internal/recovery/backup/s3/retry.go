package s3

import (
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
)

// This file extends minio-go's retries, whose ten attempts take about four seconds. A store that
// is scaling up replies with 503 for much longer. Raising MaxRetries does not suffice: the library's
// delay overflows after 36 attempts, and it retries neither a region lookup nor an interrupted body.

// retryTimeout is how long a request is retried after temporary errors.
const retryTimeout = time.Minute

// storeState is what the folders from one call to Open know about their store.
type storeState struct {
	// reached is set once the store has replied. Until then, a network error suggests a wrong
	// endpoint, which must be reported quickly.
	reached atomic.Bool
	// down is set from when a request runs out of time until one succeeds, so that the cleanup after
	// a failure does not wait another minute for each step.
	down atomic.Bool
}

// retry calls request until it succeeds, fails permanently or has failed for f.retryFor. It returns
// the last error, translated for the user.
func (f folder) retry(request func() error) error {
	deadline := time.Now().Add(f.retryFor)
	var pause backoff.Pause
	for {
		err := request()
		reply := minio.ToErrorResponse(err)
		if err == nil || reply.StatusCode != 0 {
			f.state.reached.Store(true)
		}
		if err == nil {
			f.state.down.Store(false)
			return nil
		}
		if !isTemporary(reply) || !f.state.reached.Load() || f.state.down.Load() || f.retryFor == 0 {
			return f.translateError(err)
		}
		if time.Now().After(deadline) {
			f.state.down.Store(true)
			return f.translateError(err)
		}
		if !pause.Sleep(f.ctx, backoff.Bounds{First: 100 * time.Millisecond, Last: 5 * time.Second}) {
			return f.translateError(err)
		}
	}
}

// isTemporary reports whether a request may succeed later. reply is zero if the store did not reply.
func isTemporary(reply minio.ErrorResponse) bool {
	switch reply.StatusCode {
	case 0, http.StatusRequestTimeout, http.StatusTooManyRequests, http.StatusInternalServerError,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return true
	}
	// These errors can also arrive with the status 200 or 400.
	return slices.Contains([]string{"InternalError", "SlowDown", "RequestTimeout"}, reply.Code)
}
