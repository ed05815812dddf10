// Package fifo has a queue that reuses its memory, so that a steady flow of elements allocates nothing.
package fifo
