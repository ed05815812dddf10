// Package textfile turns the bytes of a file that a person saved into text.
//
// Editors and shells on Windows begin a file with a byte order mark, and some write UTF-16. Every
// reader of records, scripts, settings, passwords and certificates goes through this package, so
// that such a file means the same as a plain one:
//
//	lines := bufio.NewScanner(textfile.NewReader(os.Stdin))
//
// The mark is removed, and UTF-16 with a mark becomes UTF-8. Bytes without a mark are left as they
// are: the package neither guesses an encoding nor validates one. Binary input, such as a snapshot
// or the Redis protocol, must not pass through it.
//
// Some files have no single meaning, such as one whose lines end in a bare carriage return. Readers
// of commands and settings reject them with [CheckLine], and use [Invisible] to name a character
// that would not show in an error message.
package textfile
