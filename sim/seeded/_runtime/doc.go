// Package runtime contains a file that package seeded adds to Go's runtime package. The edits in
// edits.go insert the calls to it.
package runtime
