// Package prefetch asks the processor to load memory into its cache. A caller that knows several addresses in advance
// then waits for memory once, instead of once for each address. A cache line has 64 bytes.
package prefetch
