// Package builtin declares the commands that do not belong to a data type, such as PING, MULTI,
// EVAL and CONFIG. Each command is described by a command.Spec, which gives its syntax, flags,
// required permissions and documentation. Most of these commands are executed elsewhere, by the
// protocol front ends or the engine. Only the few that access keys directly, such as MEMORY USAGE
// and VEGA VERSION, are implemented here.
//
// The package also generates the replies to COMMAND and to the HELP subcommands from any
// command.Table.
package builtin
