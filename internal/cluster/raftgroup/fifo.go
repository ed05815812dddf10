package raftgroup

import "slices"

// fifo is a queue.
type fifo[T any] struct {
	all  []T
	head int
}

func (q *fifo[T]) items() []T { return q.all[q.head:] }

func (q *fifo[T]) len() int { return len(q.all) - q.head }

func (q *fifo[T]) push(v T) {
	if len(q.all) == cap(q.all) && q.head > len(q.all)/2 {
		n := copy(q.all, q.items())
		clear(q.all[n:])
		q.all, q.head = q.all[:n], 0
	}
	q.all = append(q.all, v)
}

// pop removes the oldest element. There must be one.
func (q *fifo[T]) pop() (v T) {
	v, q.all[q.head] = q.all[q.head], v
	q.head++
	return v
}

// popNewest removes the newest element. There must be one.
func (q *fifo[T]) popNewest() (v T) {
	last := len(q.all) - 1
	v, q.all[last] = q.all[last], v
	q.all = q.all[:last]
	return v
}

// remove removes some elements.
func (q *fifo[T]) remove(match func(T) bool) { q.all, q.head = slices.DeleteFunc(q.items(), match), 0 }
