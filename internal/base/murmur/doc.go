// Package murmur implements MurmurHash64A, the non-cryptographic hash function that Redis uses for
// HyperLogLogs and Bloom filters. Stored values depend on the hash, so it must be the same on every
// architecture and must never change.
package murmur
