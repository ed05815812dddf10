// Package parse parses the kinds of arguments that are common to the commands of several data
// types: numbers, keywords, expiry options, timeouts and key lists. Its error messages match Redis.
package parse
