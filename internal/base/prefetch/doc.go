// Package prefetch exposes the CPU's prefetch instruction, which starts loading memory into the
// cache. A caller that knows several addresses in advance can prefetch them all, so that the cache
// misses overlap instead of happening one after another. A cache line is assumed to be 64 bytes.
package prefetch
