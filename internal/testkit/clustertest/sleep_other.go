//go:build unix && !linux

package clustertest

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// sleepPrecisely waits for d, or until ctx is done. Only Linux needs more than a Go timer.
func sleepPrecisely(ctx context.Context, d time.Duration) { timeutil.Sleep(ctx, d) }
