// Package resptest provides a minimal Redis client for tests. It never retries or follows
// redirects, so a test sees exactly what the server sent. It works both on a real network and
// inside a bubble, where time and the network are simulated (see package bubble). Sending a command
// and checking its reply takes a single line:
//
//	c := resptest.Dial(t, node.Addr())
//	c.Want("+OK", "SET k v")
//	c.Want([]any{"v", nil}, "MGET k absent")
//	c.Want(0, "DEL", key)
//	c.Want("-WRONGTYPE...", "LPUSH k", 1, 2)
//
// # Commands
//
// The first argument of a command is a line written as you would type it in redis-cli. If it is the
// only argument, it is sent as an inline command. Otherwise the command is sent as a RESP array,
// and each additional argument becomes exactly one element, even if it contains spaces or binary
// data. A []string contributes all of its elements and may also be the first argument.
//
// # Replies
//
// Methods return a reply as the raw bytes that the server sent. Use [Format], [Words] or [Strings]
// to decode it. If the connection breaks or times out, the method instead returns a description of
// the failure, which [Lost] recognizes.
//
// An expected reply is written as one of the following values:
//
//	3                   an integer
//	"text"              a bulk string
//	"+OK"               a simple string
//	"-ERR syntax error" an error
//	"-WRONGTYPE..."     a prefix match, marked by the three trailing dots
//	nil, NilArray       a null
//	[]any{"a", 1}       an array, a set, or a map with alternating keys and values
//	Push{"message"}     a RESP3 push message
//	Contains("text")    any reply that contains the text
//	Any, AnyInt         any reply that is not an error; any integer
//
// A failed check calls t.Fatal, so the Want methods must be called only from the test's own
// goroutine. Other goroutines can use [Client.Do] and [Match].
package resptest
