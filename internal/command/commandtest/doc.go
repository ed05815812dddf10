// Package commandtest executes commands in tests, without a node or a server. Example:
//
//	x := commandtest.New(t, types.Table(), 2)
//	x.Line("HSET h f v") // ":1\r\n"
//
// Conformance compares replies with those that a real Redis has given.
package commandtest
