// Package murmur has the hash function of Redis's HyperLogLogs and Bloom filters. Its results are
// part of stored values, so they are the same on every processor and never change.
package murmur
