// Package certs loads TLS certificates from files and reloads them without a restart.
// [Certificates.Config] returns the TLS configuration for a client-facing listener, and
// [Certificates.Mutual] returns the configuration for connections between nodes.
//
// For example:
//
//	c, err := certs.Load(certs.Files{Cert: "server.crt", Key: "server.key", MinVersion: "1.3"})
//	listener = tls.NewListener(listener, c.Config())
//	go c.Watch(ctx, logger) // reloads changed files
//	err = c.Reload()        // reloads immediately, for example on SIGHUP
//	all := c.Expiries()     // for the health checks
//
// New connections always use the most recently loaded certificates, while established connections
// are unaffected by a reload. If the files are invalid, the reload fails and the previous
// certificates remain in use.
package certs
