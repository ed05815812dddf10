// Package keysample decides which requests are sampled, and finds the most heavily used keys, in
// bounded memory and at a bounded cost.
//
// Each connection has one [Countdown], which selects the samples for both automatic splits and hot
// keys. [Counts] adds up an amount for each of the 256 busiest keys. A [Sampler] builds on it to
// estimate the reads and writes per second of a node's hot keys:
//
//	if !sampler.Skips(&countdown, 1) { // for each request, here with one command
//		if countdown.Due() { … } // report it to crosspartition.Borders
//		if weight := sampler.Choose(&countdown); weight > 0 {
//			sampler.Add(keysample.Access{Key: key, Write: true, Weight: weight}, now)
//		}
//	}
//	hot := sampler.Top(now)
//
// The engine takes the samples (see dataset.Sample), so a command counts on the node that executes
// it, regardless of how it arrived there. Packages top and traffic only read the results. Keys are in
// stored form, and the package does not check permissions.
package keysample
