package client

import "context"

// List is a list of strings under one key. Its left end is its beginning. Places are indexes that
// count from 0; -1 is the last element.
//
//	_, err := c.List("jobs").PushRight(ctx, "a", "b")
//	job, err := c.List("jobs").PopLeft(ctx, client.WithWait())
type List struct{ ListReader }

// ListReader has the methods of a List that change nothing.
type ListReader struct{ collection }

// List returns the list with this key, which need not exist yet. Options: see Hash.
func (c *Client) List(key string, opts ...Option) List {
	return List{ListReader{c.collection(key, opts)}}
}

// Len returns the number of elements.
func (l ListReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, l.collection, asInt, "LLEN", l.key)
}

// At returns the element at a place, or ErrNotFound.
func (l ListReader) At(ctx context.Context, place int64) (string, error) {
	return read(ctx, l.collection, asText, "LINDEX", l.key, formatInt(place))
}

// Range returns the elements from one place to another, both included. Range(ctx, 0, -1) returns all.
func (l ListReader) Range(ctx context.Context, from, to int64) ([]string, error) {
	return read(ctx, l.collection, asTexts, "LRANGE", l.key, formatInt(from), formatInt(to))
}

// PushLeft adds elements at the left end, one after the other, and returns the new length.
func (l List) PushLeft(ctx context.Context, elements ...string) (int64, error) {
	return write(ctx, l.collection, asInt, withList(elements, "LPUSH", l.key)...)
}

// PushRight adds elements at the right end and returns the new length.
func (l List) PushRight(ctx context.Context, elements ...string) (int64, error) {
	return write(ctx, l.collection, asInt, withList(elements, "RPUSH", l.key)...)
}

// PopLeft removes the first element and returns it, or ErrNotFound if there is none. With the
// option WithWait it waits for one until ctx ends. No element is lost if the wait is cancelled.
// After ErrUnknownOutcome, one may have been removed.
func (l List) PopLeft(ctx context.Context, opts ...Option) (string, error) {
	return popOrWait(ctx, l.collection, opts, 0, asPopped, []string{"LPOP", l.key}, []string{"BLPOP", l.key, "0"})
}

// PopRight is PopLeft for the last element.
func (l List) PopRight(ctx context.Context, opts ...Option) (string, error) {
	return popOrWait(ctx, l.collection, opts, 0, asPopped, []string{"RPOP", l.key}, []string{"BRPOP", l.key, "0"})
}

// PopLeftTo removes the first element, adds it at the right end of another list, and returns it. So
// a job stays in a list while a worker processes it, and is not lost if the worker dies.
// Option: WithWait.
func (l List) PopLeftTo(ctx context.Context, other string, opts ...Option) (string, error) {
	other = l.c.stored(other)
	return popOrWait(ctx, l.collection, opts, 0, asPopped,
		[]string{"LMOVE", l.key, other, "LEFT", "RIGHT"}, []string{"BLMOVE", l.key, other, "LEFT", "RIGHT", "0"})
}

// SetAt replaces the element at a place.
func (l List) SetAt(ctx context.Context, place int64, element string) error {
	return noResult(write(ctx, l.collection, asNothing, "LSET", l.key, formatInt(place), element))
}

// Remove removes all elements that are equal to element, and returns how many there were.
func (l List) Remove(ctx context.Context, element string) (int64, error) {
	return write(ctx, l.collection, asInt, "LREM", l.key, "0", element)
}

// Trim removes all elements but those from one place to another, both included.
func (l List) Trim(ctx context.Context, from, to int64) error {
	return noResult(write(ctx, l.collection, asNothing, "LTRIM", l.key, formatInt(from), formatInt(to)))
}
