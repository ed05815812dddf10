// Package compression compresses values in memory with S2 and an optional dictionary.
package compression
