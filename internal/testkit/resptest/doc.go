// Package resptest is the Redis client of the tests. It never retries, follows no redirection, and works
// inside and outside a bubble (package bubble). A check is one line:
//
//	c := resptest.Dial(t, node.Addr())
//	c.Want("+OK", "SET k v")
//	c.Want([]any{"v", nil}, "MGET k absent")
//	c.Want(0, "DEL", key)
//	c.Want("-WRONGTYPE...", "LPUSH k", 1, 2)
//
// # Commands
//
// The first argument of a command is a line as you would type it in redis-cli. Alone, it is sent as an
// inline command. Each further argument is added as one word, whatever bytes it has, and the command is
// then sent as an array. A []string adds all its elements, and may also come first.
//
// # Replies
//
// Methods return a reply with the bytes that the server has sent. [Format], [Words] and [Strings] decode
// it. If the connection breaks or times out, the reply is a description for which [Lost] is true.
//
// A wanted reply is one of these values:
//
//	3                   an integer
//	"text"              a bulk string
//	"+OK"               a status
//	"-ERR syntax error" an error
//	"-WRONGTYPE..."     with three dots at the end, only the beginning must match
//	nil, NilArray       a null
//	[]any{"a", 1}       an array, a set, or a map with alternating names and values
//	Push{"message"}     a push message of RESP3
//	Contains("text")    any reply with this text
//	Any, AnyInt         any reply that is not an error; any integer
//
// A failed check ends the test, so call the Want methods only on the test's goroutine. Other goroutines can
// use [Client.Do] and [Match].
package resptest
