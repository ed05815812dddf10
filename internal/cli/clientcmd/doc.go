// Package clientcmd implements vega-client: its commands, the interactive shell, and the output of results and
// errors. For example, a test runs a command like this:
//
//	env := &cli.Env{Args: []string{"get", "greeting"}, Out: &out, Err: &errors, …}
//	code := cli.Run(ctx, env)   // 0, or another exit code of docs/client.md
//
// # Structure
//
// A command gets streams, environment variables and the terminal only through Env, so tests can run
// complete commands. A command returns an error. Only Run converts it into a message and an exit code
// (exit.go). The shell builds the command tree again for every line, because cobra stores the values of
// flags in it. All lines share the connections.
//
// # Redis commands
//
// Words that are no command of the program go to the server as they are (redisflags.go), on one
// connection in Redis's protocol (remote.go). A node of a cluster forwards the commands, and this package
// routes nothing. Help, hints and completion come from the table of commands. The program's
// own commands use the Go client. That includes PUT and DELETE (put.go), which take their arguments
// and print their replies as Redis commands do.
//
// # Output
//
// Standard output holds only results. On a terminal, unprintable bytes are quoted, JSON values are indented,
// and colours are used unless NO_COLOR or --no-color is set. In a pipe or a file, replies are raw, as those
// of redis-cli. With --json, every result is one line of JSON; entries have the fields of dump files. Progress,
// hints and errors go to standard error.
//
// # Exit codes
//
// Scripts rely on them, so they do not change. See exit.go and docs/client.md; a test compares the two.
package clientcmd
