package certs

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

const reloadInterval = 10 * time.Second

// Watch polls the files and reloads them when their contents change. It returns when ctx is done.
//
// Watch compares contents because a file can be replaced without a change to its name or
// modification time. Kubernetes, for example, swaps a symbolic link to the directory. The
// certificate and key do not match while only one of them has been rewritten, so Watch logs an
// error only after two consecutive failures.
func (c *Certificates) Watch(ctx context.Context, logger *slog.Logger) {
	logger = logger.With("certificate", cmp.Or(c.files.Cert, c.files.ClientCA))
	for failures := 0; timeutil.Sleep(ctx, reloadInterval); {
		changed, err := c.reload()
		if err == nil {
			failures = 0
		} else {
			failures++
			if failures == 2 {
				logger.Error("the updated TLS files are invalid; still using the previous certificates", "err", err)
			}
		}
		if changed {
			logger.Info("TLS certificates reloaded", "expires", c.Expiries()[0].At)
		}
	}
}
