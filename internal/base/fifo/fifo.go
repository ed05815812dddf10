package fifo

import "slices"

// Queue is a first-in, first-out queue. The zero value is an empty queue ready to use. A Queue is
// not safe for concurrent use.
type Queue[T any] struct {
	all []T
	// head is the index of the oldest element. The slots before it have been popped and zeroed.
	head int
}

// Items returns the elements, oldest first. The slice is valid only until the queue is next
// modified.
func (q *Queue[T]) Items() []T { return q.all[q.head:] }

// Len returns the number of elements.
func (q *Queue[T]) Len() int { return len(q.all) - q.head }

// Push adds v to the back of the queue.
func (q *Queue[T]) Push(v T) {
	// If the array is full but more than half of it has been popped, move the elements to the front
	// instead of growing it.
	if len(q.all) == cap(q.all) && q.head > len(q.all)/2 {
		n := copy(q.all, q.Items())
		clear(q.all[n:])
		q.all = q.all[:n]
		q.head = 0
	}
	q.all = append(q.all, v)
}

// Pop removes and returns the oldest element. The queue must not be empty.
func (q *Queue[T]) Pop() (v T) {
	v, q.all[q.head] = q.all[q.head], v
	q.head++
	return v
}

// PopNewest removes and returns the newest element. The queue must not be empty.
func (q *Queue[T]) PopNewest() (v T) {
	last := len(q.all) - 1
	v, q.all[last] = q.all[last], v
	q.all = q.all[:last]
	return v
}

// Remove removes every element for which match returns true.
func (q *Queue[T]) Remove(match func(T) bool) { q.all, q.head = slices.DeleteFunc(q.Items(), match), 0 }
