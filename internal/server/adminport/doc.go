// Package adminport implements the admin port, which serves these paths over HTTP or HTTPS to operators
// and monitoring systems:
//
//	/, /console/      the web console on a node (see package console), or the statistics on a router
//	/healthz          200 as long as the process is running
//	/readyz           200 once the node is serving data, or 503 with its progress while it loads
//	/metrics          Prometheus metrics
//	/api/v1/stats     statistics as JSON
//	/debug/pprof/     profiles, if enabled in the settings (see package process)
//
// The package receives all of its data through Options. The value returned by Options.Stats is the
// public JSON format of /api/v1/stats, so its fields may be added to but never renamed.
//
// The server maintains the following invariants:
//
//   - Apart from the console, it accepts only GET and HEAD requests, which do not change anything.
//     See package console for how the console changes the cluster.
//   - If users are configured, metrics and statistics require HTTP basic authentication as a user
//     who may run INFO. Profiles require an administrator, because they expose memory contents.
//     Failed logins count toward the same limit as on the client port.
//   - The console accepts any user, and checks the permissions itself. Scripts use basic
//     authentication. The page signs in at /console/session and then uses a cookie (signin.go), which
//     names a session in this process's memory (sessions.go). Only its files need no login.
//   - A request that changes anything is rejected if it comes from another site, because browsers
//     attach credentials to the requests of any web page (cross-site request forgery).
//   - The console and profiles require TLS and a client certificate if the client port does.
//   - Every path except /healthz and /readyz rejects host names that have not been configured.
//     Otherwise a web page could read the responses through DNS rebinding.
//   - Apart from the console and profiles, no response contains a key, a value or a password.
//   - Slow and idle connections are closed, and at most maxConnections are open at a time.
//
// Health checks are served from the moment that the port is open, because a new node may wait for
// its peers indefinitely. Until the process has started, all other paths respond like /readyz.
//
// /healthz deliberately ignores the state of the disk and the memory limit. Otherwise a supervisor
// would keep restarting a node whose disk is full.
package adminport
