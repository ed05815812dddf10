// Package panics converts a panic to an error that is safe to log.
//
// The runtime's own report can reveal user data: it prints the panic's value, which may quote a
// stored value, and the arguments of every function on the stack. The error from this package
// contains only function names, source positions, and the value's type or the text of a runtime
// error.
//
//	defer panics.Catch(func(cause error) { … })
//
// Recovering is safe only if the interrupted work can be discarded as a whole. The runtime's fatal
// errors, such as a stack overflow or an invalid access outside the Go heap, cannot be caught.
package panics
