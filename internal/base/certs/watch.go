package certs

import (
	"context"
	"log/slog"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

const (
	reloadInterval  = 10 * time.Second
	warnBefore      = 14 * 24 * time.Hour // the expiry of a certificate
	warningInterval = 24 * time.Hour
)

// Watch reloads the files when their contents change. It logs a warning when the certificate expires
// within 14 days or has expired. It returns when ctx ends.
//
// Watch compares contents, because a file can be replaced without a new name or time (Kubernetes changes
// a symbolic link to the directory). While only one of certificate and key has been written, the two do
// not match. Watch therefore logs an error only if the second attempt fails as well.
func (c *Certificates) Watch(ctx context.Context, logger *slog.Logger) {
	logger = logger.With("certificate", c.files.Cert)
	var warned time.Time // zero: not yet
	for failures := 0; ; {
		if time.Until(c.Expires()) < warnBefore && time.Since(warned) >= warningInterval {
			warned = time.Now()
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
				logger.Error("the changed TLS files are invalid: the old certificates stay in use", "err", err)
			}
		}
		if changed {
			warned = time.Time{}
			logger.Info("TLS certificates reloaded", "expires", c.Expires())
		}
	}
}

func (c *Certificates) warn(logger *slog.Logger) {
	if expires := c.Expires(); time.Now().After(expires) {
		logger.Warn("the TLS certificate has expired: clients that verify it cannot connect; replace the file",
			"expired", expires)
	} else {
		logger.Warn("the TLS certificate expires soon: replace the file", "expires", expires)
	}
}
