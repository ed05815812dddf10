// Package version contains the version of the program.
package version
