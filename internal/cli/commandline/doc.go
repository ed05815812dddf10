// Package commandline holds the common code of the command lines of vega-server and vega-router.
//
//	p := &commandline.Program[config.Router]{Table: config.RouterTable(), …}
//	root := p.Root(run)                      // the program without a command
//	root.AddCommand(p.Config(…), p.Version(…), …)
//	return p.Execute(root, args)             // the exit code
//
// Invariants:
//
//   - An error is one line on standard error that starts with the program's name, with exit code 1.
//   - After a mistyped flag, command or setting, the error suggests the correct name.
//   - The first signal stops the program normally, and a second one ends it immediately. A signal that only
//     repeats the first one within a second does not count (Stop).
//   - The package uses nothing of the process except its parameters.
package commandline
