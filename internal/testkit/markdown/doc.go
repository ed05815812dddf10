// Package markdown reads the code blocks of a documentation page, so that a test can run them.
//
// A block in the language "sh" is a script. In a "console" block, each line that starts with "$ " is a
// command, and the lines below it are its output.
package markdown
