package fifo

import "slices"

// Queue is a first-in, first-out queue. The zero value is empty. It is not safe for concurrent use.
type Queue[T any] struct {
	all  []T
	head int
}

// Items returns the elements, oldest first. The slice is valid until the queue changes.
func (q *Queue[T]) Items() []T { return q.all[q.head:] }

// Len returns the number of elements.
func (q *Queue[T]) Len() int { return len(q.all) - q.head }

// Push adds an element.
func (q *Queue[T]) Push(v T) {
	if len(q.all) == cap(q.all) && q.head > len(q.all)/2 {
		n := copy(q.all, q.Items())
		clear(q.all[n:])
		q.all = q.all[:n]
		q.head = 0
	}
	q.all = append(q.all, v)
}

// Pop removes the oldest element. There must be one.
func (q *Queue[T]) Pop() (v T) {
	v, q.all[q.head] = q.all[q.head], v
	q.head++
	return v
}

// PopNewest removes the newest element. There must be one.
func (q *Queue[T]) PopNewest() (v T) {
	last := len(q.all) - 1
	v, q.all[last] = q.all[last], v
	q.all = q.all[:last]
	return v
}

// Remove removes some elements.
func (q *Queue[T]) Remove(match func(T) bool) { q.all, q.head = slices.DeleteFunc(q.Items(), match), 0 }
