// Package servercmd implements the command line of vega-server. It reads the settings and runs a node. If
// something is wrong, it prints one clear line and exits with code 1.
//
//	vega-server                     run a node
//	vega-server redis.conf --hz 15  run a node in place of Redis: see redis.go, volume.go and images.go
//	vega-server check DIR           check the files of a data directory
//	vega-server repair DIR          list damaged files that prevent a start; --apply removes them
//	vega-server hash-password       create a password hash for the users file
//	vega-server config              print the settings in effect, as a settings file
//	vega-server version
//
// Invariants:
//
//   - An error is one line on standard error that starts with "vega-server: ", with exit code 1. Nothing
//     was changed then.
//   - SIGTERM and SIGINT stop a running server with exit code 0. This takes at most shutdown-timeout plus
//     the time to write the log to disk. A second signal ends it immediately.
//   - SIGHUP reads the users file and the TLS certificates again, and never stops the server.
//   - Standard output holds only the requested output. The log, progress and errors go to standard error.
//
// The commands use the outside world only through Env, so tests can run complete commands.
package servercmd
