//go:build unix

package clustertest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// pollEvery is the pause between two attempts of Poll.
const pollEvery = 10 * time.Millisecond

// stopError ends a Poll.
type stopError struct{ error }

// Stop marks an error that waiting cannot solve.
func Stop(err error) error { return stopError{err} }

// Poll calls try until it succeeds, returns an error from Stop, or ctx ends. Then it returns the last
// error.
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
