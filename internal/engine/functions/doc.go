// Package functions has the libraries of Redis functions in compiled form, and executes the command
// FUNCTION. The sources belong to the node, which replicates them in the whole cluster. So every
// subcommand but KILL can be sent to any node.
//
//	libraries := functions.New(options)
//	err := libraries.Execute(ctx, w, functions.Call{Name: "load", Args: args})
//	script, err := libraries.Find(ctx, name) // for FCALL
//
// A change replaces the whole list, and is repeated if another client was faster. Package engine runs
// the functions.
package functions
