// Package keysample finds the most heavily used keys, in bounded memory and at a bounded cost.
//
// [Counts] adds up an amount for each of the 256 busiest keys. A [Sampler] builds on it to estimate
// the reads and writes per second of a node's hot keys:
//
//	if weight := sampler.Choose(&countdown); weight > 0 { // for each command
//		sampler.Add(keysample.Access{Key: key, Write: true, Weight: weight}, now)
//	}
//	hot := sampler.Top(now)
//
// The engine feeds the Sampler, so a command counts on the node that executes it, regardless of how
// it arrived there. Keys are in stored form, and the package does not check permissions.
package keysample
