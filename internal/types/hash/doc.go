// Package hash implements the hash type and its commands, such as HSET and HGET.
//
// A hash is stored as a store.Collection with one element per field. Each field can have its own
// expiry time. An expired field stays in the collection until a write removes it, so commands must
// treat it as missing (see expiry.go).
package hash
