// Package resp implements RESP2 and RESP3, the Redis serialization protocol
// (https://redis.io/docs/latest/develop/reference/protocol-spec/). Servers read requests with a
// [Parser] and write replies with a [Writer].
//
// A request is either an array of bulk strings or an inline command:
//
//	*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n        array: a count, then each argument's length and bytes
//	GET key\r\n                             inline: words, quoted as in a shell
//
// # Usage
//
// The caller owns the input buffer. It parses one command at a time and discards the consumed
// bytes:
//
//	for {
//		args, n, err := parser.Next(buf, args[:0])
//		if err != nil { reply with it, close the connection }
//		if n == 0 { break }            // incomplete: read more, call again
//		if len(args) > 0 { execute(args) } // empty: "*0", an empty line; no reply
//		buf = buf[n:]
//	}
//
// If Next returns n == 0, the caller may move the bytes to another buffer before the next call, as
// long as the buffer still starts with the same command. The parser saves its position within the
// command, so it does not start over when more data arrives.
//
// Clients parse replies with [CutReply] and [CutValue] if the bytes are already in memory, or with
// a [ReplyReader] if they come from a connection.
//
// # Invariants
//
//   - The result depends only on the bytes, never on how they were divided among reads.
//   - Next allocates in proportion to the bytes received, never to a length field. In steady state
//     it does not allocate at all.
//   - Arguments alias the caller's buffer. Their capacity is clipped, so that appending to one
//     cannot overwrite the next.
//   - Lengths are parsed as 64-bit integers, and checked against a limit before they are converted
//     to int.
//   - A request is a single flat array. A nested array is an error, so a client cannot exhaust the
//     stack with deep nesting.
//
// # Deliberate differences from Redis
//
// The two bytes that follow a length or a bulk string must be CR LF, whereas Redis skips them
// unchecked. Without this check, a client bug could shift the start of the next command. A line
// that holds a length is limited to 32 bytes, compared with 64 KiB in Redis.
//
// This package does not know about any commands, apart from the words that it uses to detect HTTP
// requests. Commands are defined in package command.
package resp
