// Package maps has one file that package seeded adds to Go's own package internal/runtime/maps. The
// replacements in edits.go call it.
package maps
