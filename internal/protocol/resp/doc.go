// Package resp reads requests and writes replies of RESP2 and RESP3, the Redis serialization protocol
// (https://redis.io/docs/latest/develop/reference/protocol-spec/).
//
// A request is either an array of bulk strings or an inline line:
//
//	*2\r\n$3\r\nGET\r\n$3\r\nkey\r\n        array: count, then length and bytes of each
//	GET key\r\n                             inline: words, quoted as in a shell
//
// # Use
//
// The caller owns the input buffer. It parses one command at a time and drops the consumed bytes:
//
//	for {
//		args, n, err := parser.Next(buf, args[:0])
//		if err != nil { reply with it, close the connection }
//		if n == 0 { break }            // incomplete: read more, call again
//		if len(args) > 0 { execute(args) } // empty: "*0", an empty line; no reply
//		buf = buf[n:]
//	}
//
// If a call returns n == 0, the caller may move the bytes to another buffer before the next call, but they
// must still begin at the same command. The parser remembers its position in the command, so it does not
// read a command again from the start when another piece arrives.
//
// Clients parse replies with [CutReply] and [CutValue] if they have the bytes, and with a
// [ReplyReader] from a connection.
//
// # Invariants
//
//   - The result depends only on the bytes, never on how they were split into pieces.
//   - Next allocates in proportion to the bytes received, never to a length field. In steady state it
//     allocates nothing.
//   - Arguments are views into the caller's buffer, with their capacity clipped, so that appending to one
//     cannot touch the next.
//   - Lengths are read as unsigned 64-bit numbers and compared with a limit before any conversion.
//   - A request is one flat array. An array within it is an error, so a client cannot exhaust the stack
//     with deep nesting.
//
// # Intended differences from Redis
//
// The two bytes after a length and after a bulk string must be CR LF (Redis skips two bytes without
// checking them). Otherwise a client's mistake would shift the start of the next command. A line with a
// length may have at most 32 bytes (Redis: 64 KiB).
//
// The package does not know any commands, except the words with which it detects an HTTP request. Package
// command defines the commands.
package resp
