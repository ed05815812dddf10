// Package varint reads messages that consist of varints and bytes, and checks for an error only once, at the end.
//
//	r := varint.Reader{Unread: message}
//	index, key := r.Number(), r.Bytes()
//	if r.Failed || len(r.Unread) > 0 { … }
//
// Package encoding/binary writes such messages.
package varint
