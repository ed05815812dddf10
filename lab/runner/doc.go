// Command runner executes one order of package lab. Its argument is the order as JSON, and it
// prints the story as JSON. It needs the seeded runtime, and the tag mutants, because some
// experiments activate a known bug. Package site builds it for browsers, and package labtest for tests.
package main
