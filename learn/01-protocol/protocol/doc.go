// Package protocol is step 1 of the course. It defines the messages that a client and a server
// exchange, and how they are encoded.
//
// TCP delivers a stream of bytes and does not preserve the boundaries between writes. Each message
// is therefore wrapped in a frame that starts with its length. All numbers are big-endian.
//
//	frame     | length, 4 bytes | payload: a request or a reply |
//	request   | op, 1 byte | key length, 2 bytes | key | value |
//	reply     | status, 1 byte | value |
//
// The value does not need a length field, because it extends to the end of the frame.
//
// The package also defines [Store], the interface that connects all the later steps.
package protocol
