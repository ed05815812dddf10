// Package syntax reads and prints the notation in which command.Spec describes arguments, such as
// "key [COUNT count]". The result has the form of COMMAND DOCS. See Parse.
package syntax
