// Package clients formats connections for CLIENT LIST and CLIENT INFO, and parses the filters that
// CLIENT LIST and CLIENT KILL accept. The package is stateless: the caller supplies an Entry for
// each connection.
//
//	filter, err := clients.ParseKill(args[2:], scope) // NAME worker NOT-DB 0
//	if filter.Matches(&entry) { … }
//
// It supports the fields and filters of Valkey 9, which are a superset of Redis's.
package clients
