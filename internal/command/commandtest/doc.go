// Package commandtest lets tests execute commands without starting a node or a server. For example:
//
//	x := commandtest.New(t, types.Table(), 2)
//	x.Line("HSET h f v") // ":1\r\n"
//
// Conformance checks the replies of a command table against replies recorded from a real Redis
// server.
package commandtest
