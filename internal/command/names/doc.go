// Package names finds a command by its name, in upper or lower case, without a copy of the name. Every request
// pays for that once.
package names
