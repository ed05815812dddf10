// Package routercmd implements the vega-router command. It reads the settings, starts a router, and
// handles signals until the router is shut down.
//
//	vega-router --cluster HOST:PORT[,HOST:PORT]    run a router
//	vega-router config                             print the effective settings as a configuration file
//	vega-router version
//
// The command guarantees the following:
//
//   - An error is printed to standard error as a single line that starts with "vega-router: ", and
//     the exit code is 1.
//   - SIGTERM and SIGINT shut the router down gracefully. It exits with code 0 once it has replied
//     to all requests or shutdown-timeout has expired. A second signal terminates it immediately.
//   - SIGHUP reloads the users file and the certificates. It never stops the router.
//   - Standard output contains only the output that was requested. Logs and errors go to standard
//     error.
//
// The router starts even if the cluster is unreachable. In that case it waits for the cluster, and
// reports the problem in its log, at /readyz and to its clients.
package routercmd
