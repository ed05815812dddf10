// Package routercmd implements the command line of vega-router. It reads the settings and runs a router. If
// something is wrong, it prints one clear line and exits with code 1.
//
//	vega-router --cluster HOST:PORT[,HOST:PORT]    run a router
//	vega-router config                             print the settings in effect, as a settings file
//	vega-router version
//
// Invariants:
//
//   - An error is one line on standard error that starts with "vega-router: ", with exit code 1.
//   - SIGTERM and SIGINT stop a running router with exit code 0, after all requests are answered or
//     shutdown-timeout has passed. A second signal ends it immediately.
//   - SIGHUP reads the users file and the certificates again, and never stops the router.
//   - Standard output holds only the requested output. The log and errors go to standard error.
//
// The router also runs if it cannot reach the cluster. It then waits, and reports this in its log, at
// /readyz and to its clients.
package routercmd
