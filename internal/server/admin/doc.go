// Package admin serves HTTP or HTTPS for operators and monitoring.
//
//	/, /console/      a page for people: the console of a node (package console), the statistics of a router
//	/healthz          200 while the process runs
//	/readyz           200 when the node serves data; 503 with the progress while it loads
//	/metrics          metrics for Prometheus
//	/api/v1/stats     Facts as JSON
//	/debug/pprof/     profiles, if a setting enables them
//
// The package gets all its data through Options. Stats is the JSON of /api/v1/stats, so fields
// may be added, but never renamed.
//
// Invariants:
//
//   - All requests are GET or HEAD and change nothing. Only the console can change the cluster; see its package
//     comment.
//   - If there are users, all paths except /healthz and /readyz require one (HTTP basic
//     authentication, right to INFO). Profiles require an administrator, because they show memory. Failed
//     logins count towards the same limit as on the client port.
//   - All paths except /healthz and /readyz refuse host names that are not configured. Otherwise a
//     web page could read them by DNS rebinding.
//   - No response contains a key, a value or a password, except for the console and profiles.
//   - Slow and idle connections are closed. There are at most maxConnections.
//
// /healthz does not depend on the disk or the memory limit. Otherwise a supervisor would restart a
// node with a full disk again and again.
package admin
