// Package hash has the commands on hashes, whose fields can expire (expiry.go).
package hash
