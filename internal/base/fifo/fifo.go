package fifo

import "slices"

// Queue is a first-in, first-out queue. The zero value is an empty queue ready to use. A Queue is
// not safe for concurrent use.
type Queue[T any] struct {
	buf []T
	// head is the index of the oldest element. The slots before it have been popped and zeroed.
	head int
}

// Items returns the elements, oldest first. The slice is valid only until the queue is next
// modified.
func (q *Queue[T]) Items() []T { return q.buf[q.head:] }

// Len returns the number of elements.
func (q *Queue[T]) Len() int { return len(q.buf) - q.head }

// Push adds v to the back of the queue.
func (q *Queue[T]) Push(v T) {
	// If the array is full but more than half of it has been popped, move the elements to the front
	// instead of growing it.
	if len(q.buf) == cap(q.buf) && q.head > len(q.buf)/2 {
		n := copy(q.buf, q.Items())
		clear(q.buf[n:])
		q.buf = q.buf[:n]
		q.head = 0
	}
	q.buf = append(q.buf, v)
}

// Pop removes and returns the oldest element. The queue must not be empty.
func (q *Queue[T]) Pop() (v T) {
	// v starts as the zero value, so the swap also clears the slot for the garbage collector.
	v, q.buf[q.head] = q.buf[q.head], v
	q.head++
	return v
}

// PopNewest removes and returns the newest element. The queue must not be empty.
func (q *Queue[T]) PopNewest() (v T) {
	last := len(q.buf) - 1
	v, q.buf[last] = q.buf[last], v
	q.buf = q.buf[:last]
	return v
}

// Remove removes every element for which match returns true.
func (q *Queue[T]) Remove(match func(T) bool) { q.buf, q.head = slices.DeleteFunc(q.Items(), match), 0 }
