// Package version reports VegaDB's release number and identifies the exact build that is running.
package version
