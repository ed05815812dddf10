// Package varint decodes messages made up of varints and byte strings. Errors are sticky, so a
// caller can read all of the fields and check for failure once at the end:
//
//	r := varint.Reader{Unread: message}
//	index, key := r.Number(), r.Bytes()
//	if r.Failed || len(r.Unread) > 0 { … }
//
// Such messages can be written with package encoding/binary or with this package's Append
// functions.
package varint
