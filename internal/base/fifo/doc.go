// Package fifo provides a generic queue that reuses its backing array, so that pushing and popping
// at a steady rate does not allocate.
package fifo
