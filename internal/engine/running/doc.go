// Package running knows the scripts and functions that run as jobs, so that other goroutines can end them:
// SCRIPT KILL, a shutdown, or a client that needs their memory.
//
//	scripts.Begin(run)
//	defer scripts.End(run)
//	err := lua.Run(w, s, script.Input{Control: &run.Control})
//
// Ending a script is always safe, because it writes nothing before its end.
//
// [Backoffs] remembers which scripts must run as jobs, because their direct attempts were wasted.
package running
