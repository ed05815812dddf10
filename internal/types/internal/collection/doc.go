// Package collection provides helpers shared by the commands for hashes, sets, sorted sets, lists
// and streams. It covers index ranges, scans, random sampling, blocking until elements arrive, and
// conversion to and from the DUMP format.
package collection
