// Package parse reads the arguments that commands of several types have: numbers, expiry options,
// time-outs and lists of keys. Its errors have the texts of Redis.
package parse
