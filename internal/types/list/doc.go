// Package list has the commands on lists. Those that block, such as BLPOP, are in wait.go.
package list
