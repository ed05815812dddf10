package certs

import (
	"context"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

const (
	reloadInterval  = 10 * time.Second
	warnBefore      = 14 * 24 * time.Hour // how long before expiration to start warning
	warningInterval = 24 * time.Hour
)

// Watch polls the files and reloads them when their contents change. It also logs a daily warning
// if the certificate has expired or will expire within 14 days. It returns when ctx is done.
//
// Watch compares contents because a file can be replaced without a change to its name or
// modification time. Kubernetes, for example, swaps a symbolic link to the directory. The
// certificate and key do not match while only one of them has been rewritten, so Watch logs an
// error only after two consecutive failures.
func (c *Certificates) Watch(ctx context.Context, logger *slog.Logger) {
	logger = logger.With("certificate", c.files.Cert)
	var lastWarning time.Time // zero if there has been none
	for failures := 0; ; {
		if time.Until(c.Expires()) < warnBefore && time.Since(lastWarning) >= warningInterval {
			lastWarning = time.Now()
			c.warn(logger)
		}
		if !timeutil.Sleep(ctx, reloadInterval) {
			return
		}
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
			lastWarning = time.Time{}
			logger.Info("TLS certificates reloaded", "expires", c.Expires())
		}
	}
}

// warn logs that the certificate has expired or is about to expire.
func (c *Certificates) warn(logger *slog.Logger) {
	if expires := c.Expires(); time.Now().After(expires) {
		logger.Warn("the TLS certificate has expired, so clients that verify it cannot connect; replace the file",
			"expired", expires)
	} else {
		logger.Warn("the TLS certificate expires soon; replace the file", "expires", expires)
	}
}
