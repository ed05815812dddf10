// Package compression compresses stored values to save memory. It uses S2, an extension of Snappy,
// optionally with a [Dictionary] of byte sequences that the values have in common.
package compression
