// Package clients describes connections as CLIENT LIST and CLIENT INFO do, and parses the conditions of CLIENT
// LIST and CLIENT KILL.  It has no state.
//
//	filter, err := clients.ParseKill(args[2:], scope) // NAME worker NOT-DB 0
//	if filter.Matches(&entry) { … }
//
// The fields and conditions are those of Valkey 9, which include those of Redis.
package clients
