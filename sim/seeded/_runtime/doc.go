// Package runtime has one file that package seeded adds to Go's own package runtime. The statements
// in edits.go call it.
package runtime
