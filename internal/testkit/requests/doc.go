// Package requests generates requests from the syntax that a command declares, so that a test covers
// new commands and options automatically. Many of the requests are valid, but not all.
package requests
