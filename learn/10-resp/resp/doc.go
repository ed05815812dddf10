// Package resp is step 10 of the course. It serves a Store to Redis clients, using version 2 of the
// Redis protocol (RESP).
//
// The connection loop and the PING, GET, SET and DEL commands are in server.go. The exercise is
// codec.go, which parses commands and encodes replies.
package resp
