// Package servercmd implements the vega-server command. It reads the settings, starts a node, and
// handles signals until the node is shut down. It also provides the offline subcommands.
//
//	vega-server                     run a node
//	vega-server redis.conf --hz 15  run a node in place of Redis (see redis.go, volume.go and images.go)
//	vega-server check DIR           verify the files in a data directory
//	vega-server repair DIR          list corrupt files that prevent startup; --apply removes them
//	vega-server hash-password       create a password hash for the users file
//	vega-server config              print the effective settings as a configuration file
//	vega-server version
//
// The command guarantees the following:
//
//   - An error is printed to standard error as a single line that starts with "vega-server: ", and
//     the exit code is 1. In that case, nothing has been changed.
//   - SIGTERM and SIGINT shut the server down gracefully, with exit code 0. This takes at most
//     shutdown-timeout plus the time needed to flush the log to disk and, in Redis's place, to
//     write dump.rdb. The exit code is 1 if that file is due but cannot be written. A second signal
//     terminates the server immediately.
//   - SIGHUP reloads the users file and the TLS certificates. It never stops the server.
//   - Standard output contains only the output that was requested. Logs, progress and errors go to
//     standard error.
//
// Commands reach their external dependencies through Env, which lets tests run a whole command
// in-process.
package servercmd
