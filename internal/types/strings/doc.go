// Package strings implements the Redis string commands, along with the bitmap and HyperLogLog
// commands, which operate on string values.
//
// The most frequent writes, such as SET and INCR, are encoded as dedicated, compact ops in the log
// (see encode.go). All other commands are implemented as Spec.Do functions, like the commands of
// the other data types.
package strings
