// Package redo interprets change log records. It can apply a record to a table, convert it to Redis
// commands, or report which keys its ops read and write.
//
// It is separate from package changelog because the Go client imports that package and must not
// depend on the table and command implementations.
package redo
