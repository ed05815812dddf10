// Package syntax parses and prints the notation that command.Spec uses to describe a command's
// arguments, such as "key [COUNT count]". Parse documents the notation, and converts it to a tree
// of Arg values with the same structure as a COMMAND DOCS reply. The tree is also used to print
// help texts (Print), to derive a command's arity (Count), and to find the options that a request
// uses (Tokens).
package syntax
