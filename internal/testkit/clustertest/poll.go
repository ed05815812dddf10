//go:build unix

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// pollEvery is the interval between Poll's attempts.
const pollEvery = 10 * time.Millisecond

// A stopError wraps an error that makes Poll give up.
type stopError struct{ error }

// Stop marks err as permanent, so that Poll returns it instead of retrying.
func Stop(err error) error { return stopError{err} }

// Poll calls try repeatedly until it returns nil, it returns an error created by Stop, or ctx is
// done. In the last two cases, Poll returns the most recent error.
func Poll(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil {
			return nil
		}
		if s, ok := errors.AsType[stopError](err); ok {
			return s.error
		}
		if !timeutil.Sleep(ctx, pollEvery) {
			return fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		}
	}
}
