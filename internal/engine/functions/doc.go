// Package functions implements the FUNCTION command and caches Redis function libraries in compiled
// form. The libraries' source code is stored by the node and replicated across the whole cluster,
// so every subcommand except KILL can be sent to any node.
//
//	libraries := functions.New(options)
//	err := libraries.Execute(ctx, w, functions.Call{Name: "load", Args: args})
//	script, err := libraries.Find(ctx, name) // for FCALL
//
// Every modification replaces the entire list of libraries, and is retried if another client
// modified the list first. This package does not run the functions; package engine does.
package functions
