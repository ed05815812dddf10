// Command runner executes one laboratory order (see package lab). It takes the order as a JSON
// argument and prints the story as JSON.
//
// The command must be built with the seeded runtime, and with the mutants build tag, because some
// experiments enable a known bug. Package site builds it for browsers, and package labtest builds
// it for tests.
package main
