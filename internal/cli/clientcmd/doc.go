// Package clientcmd implements the vega-client command: its subcommands, the interactive shell, and
// the formatting of results and errors. The entry point is Run, which a test can call like this:
//
//	env := &clientcmd.Env{Args: []string{"get", "greeting"}, Out: &out, Err: &errors, …}
//	code := clientcmd.Run(ctx, env) // 0, or another exit code listed in docs/client.md
//
// # Structure
//
// Commands access streams, environment variables and the terminal only through Env, which allows
// tests to run them end to end. A command that fails returns an error, and only Run converts that
// error into a message and an exit code (exit.go). The shell rebuilds the command tree for every
// input line, because cobra stores flag values in the tree, but all lines share the same
// connections.
//
// # Redis commands
//
// Arguments that do not name a built-in command are sent to the server unchanged (redisflags.go),
// over a single RESP connection (remote.go). This package does no routing, because any node of a
// cluster forwards commands as needed. Help, hints and completion for Redis commands are generated
// from the command table.
//
// Built-in commands use the Go client instead. They include PUT and DELETE (put.go), even though
// these parse their arguments and print their replies like Redis commands.
//
// # Output
//
// Only results go to standard output. Progress, hints and errors go to standard error.
//
// On a terminal, unprintable bytes are quoted, JSON values are indented, and output is colored
// unless NO_COLOR or --no-color is set. When output is redirected to a pipe or a file, replies are
// printed raw, as in redis-cli. With --json, each result is a single line of JSON, and entries use
// the same fields as dump files.
//
// # Exit codes
//
// Exit codes never change, because scripts depend on them. They are defined in exit.go and
// documented in docs/client.md, and a test checks that the two agree.
package clientcmd
