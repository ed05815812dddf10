// Package list implements the Redis list commands, such as LPUSH, LRANGE and LMOVE.
//
// A list is stored as a store.Collection whose elements are addressed by position. The blocking
// commands, such as BLPOP, are in wait.go.
package list
