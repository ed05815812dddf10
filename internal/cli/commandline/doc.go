// Package commandline contains the command-line code that vega-server and vega-router share: flag
// parsing and help, the config, version and licenses subcommands, signal handling, logging, and
// detection of memory limits.
//
// A typical main function looks like this:
//
//	p := &commandline.Program[config.Router]{Table: config.RouterTable(), …}
//	root := p.Root(run)                      // runs when no subcommand is given
//	root.AddCommand(p.Config(…), p.Version(…), …)
//	return p.Execute(root, args)             // returns the exit code
//
// The package guarantees the following:
//
//   - An error is printed to standard error as a single line that starts with the binary's name,
//     and the exit code is 1.
//   - If a flag, subcommand or setting is misspelled, the error suggests the correct name.
//   - The first signal starts a graceful shutdown, and a second signal terminates the process
//     immediately. A signal that arrives within a second of the first is treated as a duplicate and
//     ignored (see Stop).
//   - A standard error that is blocked or closed neither stalls nor kills the process.
//   - Passwords on the command line are erased from the process list at startup (see TakeArgs).
//   - Arguments, environment variables, streams and signals are passed in (see Process) rather than
//     read from globals, so that tests can substitute them.
package commandline
