package client

import "context"

// A List is a handle for a Redis list, which is a sequence of strings stored under one key. The
// left end of the list is its head. Indexes start at 0, and negative indexes count from the right
// end, so -1 is the last element.
//
//	_, err := c.List("jobs").PushRight(ctx, "a", "b")
//	job, err := c.List("jobs").PopLeft(ctx, client.WithWait())
//
// The methods return [ErrWrongType] if the key holds a value of another type.
type List struct{ ListReader }

// ListReader provides the read-only methods of [List] and [TxnList].
type ListReader struct{ collection }

// List returns a handle for the list stored under key. It does not contact the server, and the key
// does not have to exist. The options apply as described for [Client.Hash].
func (c *Client) List(key string, opts ...Option) List {
	return List{ListReader{c.collection(key, opts)}}
}

// Len returns the number of elements in the list, or 0 if the key does not exist.
func (l ListReader) Len(ctx context.Context) (int64, error) {
	return read(ctx, l.collection, asInt, "LLEN", l.key)
}

// At returns the element at the given index. It returns [ErrNotFound] if the index is out of range.
func (l ListReader) At(ctx context.Context, index int64) (string, error) {
	return read(ctx, l.collection, asText, "LINDEX", l.key, formatInt(index))
}

// Range returns the elements between the indexes from and to, inclusive. For example, Range(ctx, 0,
// -1) returns the whole list.
func (l ListReader) Range(ctx context.Context, from, to int64) ([]string, error) {
	return read(ctx, l.collection, asTexts, "LRANGE", l.key, formatInt(from), formatInt(to))
}

// PushLeft inserts elements at the left end of the list and returns the new length. The elements
// are inserted one at a time, so the last argument ends up first in the list.
func (l List) PushLeft(ctx context.Context, elements ...string) (int64, error) {
	return write(ctx, l.collection, asInt, l.push("LPUSH", elements)...)
}

// PushRight appends elements to the right end of the list and returns the new length.
func (l List) PushRight(ctx context.Context, elements ...string) (int64, error) {
	return write(ctx, l.collection, asInt, l.push("RPUSH", elements)...)
}

// push returns the arguments of the named push command. Without elements, it returns LLEN instead,
// which has the same reply.
func (l ListReader) push(name string, elements []string) []string {
	if len(elements) == 0 {
		return []string{"LLEN", l.key}
	}
	return append([]string{name, l.key}, elements...)
}

// PopLeft removes and returns the first element. If the list is empty, it returns [ErrNotFound] or,
// with the [WithWait] option, blocks until an element is available or ctx is done.
//
// If ctx ends while the request is in flight, PopLeft continues for up to two seconds, so that it
// can return the element that the request has removed. If no reply arrives in that time, it returns
// [ErrUnknownOutcome]. An element may then have been removed, or may still be removed when the
// network delivers the request.
//
// Once a waiting call has found the list empty, the client sends only reads until the server
// reports an element.
func (l List) PopLeft(ctx context.Context, opts ...Option) (string, error) {
	return popOrWait(ctx, l.collection, opts, 0, asPopped, []string{"LPOP", l.key}, []string{"BLPOP", l.key, "0"})
}

// PopRight is like [List.PopLeft], but removes and returns the last element.
func (l List) PopRight(ctx context.Context, opts ...Option) (string, error) {
	return popOrWait(ctx, l.collection, opts, 0, asPopped, []string{"RPOP", l.key}, []string{"BRPOP", l.key, "0"})
}

// PopLeftTo atomically moves the first element to the right end of the list stored under dst, and
// returns the element. If the list is empty, it behaves like [List.PopLeft], and it likewise
// accepts [WithWait].
//
// Use PopLeftTo to build a reliable queue: a job remains in the second list while a worker
// processes it, so it is not lost if the worker dies.
func (l List) PopLeftTo(ctx context.Context, dst string, opts ...Option) (string, error) {
	dst = l.c.storedKey(dst)
	return popOrWait(ctx, l.collection, opts, 0, asPopped,
		[]string{"LMOVE", l.key, dst, "LEFT", "RIGHT"}, []string{"BLMOVE", l.key, dst, "LEFT", "RIGHT", "0"})
}

// SetAt replaces the element at the given index. It returns [ErrInvalidArgument] if the index is
// out of range, and [ErrNotFound] if the key does not exist.
func (l List) SetAt(ctx context.Context, index int64, element string) error {
	return noResult(write(ctx, l.collection, asNothing, "LSET", l.key, formatInt(index), element))
}

// Remove removes every occurrence of element and returns the number removed.
func (l List) Remove(ctx context.Context, element string) (int64, error) {
	// A count of 0 makes LREM remove all occurrences.
	return write(ctx, l.collection, asInt, "LREM", l.key, "0", element)
}

// Trim removes all elements except those between the indexes from and to, inclusive.
func (l List) Trim(ctx context.Context, from, to int64) error {
	return noResult(write(ctx, l.collection, asNothing, "LTRIM", l.key, formatInt(from), formatInt(to)))
}
