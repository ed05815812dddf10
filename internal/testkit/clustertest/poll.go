//go:build unix

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// pollInterval is the time between Poll's attempts.
const pollInterval = 10 * time.Millisecond

// A stopError wraps an error that makes Poll give up.
type stopError struct{ error }

// Stop marks err as permanent, so that Poll returns it instead of retrying.
func Stop(err error) error { return stopError{err} }

// Poll waits for a condition by calling try until it returns nil. If try returns an error created
// by [Stop], Poll gives up and returns the underlying error. If ctx is done first, Poll returns
// try's last error together with the context's cause.
func Poll(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if s, ok := errors.AsType[stopError](err); ok {
			return s.error
		}
		if !timeutil.Sleep(ctx, pollInterval) {
			return fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		}
	}
}
