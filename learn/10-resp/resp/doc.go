// Package resp is step 10: it offers a Store to Redis clients, in version 2 of the Redis protocol (RESP).
//
// server.go has the connection's loop and the commands PING, GET, SET and DEL. The exercise is codec.go,
// which turns bytes into commands and replies into bytes.
package resp
