// Package strings has the commands on strings, and on the bitmaps and HyperLogLogs in them.
//
// The most frequent writes, such as SET and INCR, have compact ops of their own in the log
// (encode.go). The others are functions Do, as in all other types.
package strings
