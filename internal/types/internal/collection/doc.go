// Package collection has what the commands on hashes, sets, sorted sets, lists and streams share:
// ranges, scans, random elements, waiting for elements, and the conversion for DUMP.
package collection
