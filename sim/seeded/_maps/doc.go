// Package maps contains a file that package seeded adds to Go's internal/runtime/maps package when
// it builds a deterministic program. The file gives all pointer keys the same hash, so that the
// iteration order of a map does not depend on memory addresses. The replacements in ../edits.go
// insert the calls to it.
//
// The directory name starts with an underscore so that the go command ignores it, because the file
// compiles only as part of the standard library.
package maps
