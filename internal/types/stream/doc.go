// Package stream has the commands on streams and their consumer groups. stream.go describes how a
// stream is stored, and entry.go its entries.
package stream
