// Package markdown extracts the code blocks from a documentation page so that tests can run them.
//
// A block tagged "sh" is a single script. A block tagged "console" is a transcript: each line that
// starts with "$ " is a command, and the lines that follow it are its expected output.
package markdown
