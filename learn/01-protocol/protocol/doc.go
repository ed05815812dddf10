// Package protocol is step 1: the messages between a client and a server, and their bytes.
//
// TCP carries a stream of bytes, and does not keep the borders between writes. So each message travels in a
// frame, which begins with its length. All numbers are big-endian.
//
//	frame     | length, 4 bytes | payload: a request or a reply |
//	request   | op, 1 byte | length of the key, 2 bytes | key | value |
//	reply     | status, 1 byte | value |
//
// A value needs no length of its own: it ends where the frame ends.
//
// The package also has [Store], the interface that connects all later steps.
package protocol
