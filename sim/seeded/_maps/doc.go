// Package maps contains a file that package seeded adds to Go's internal/runtime/maps package. The
// replacements in edits.go insert the calls to it.
package maps
