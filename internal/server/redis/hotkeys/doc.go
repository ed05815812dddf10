// Package hotkeys implements the HOTKEYS command from Redis 8.6, which finds the keys that account
// for the most execution time or network traffic. The front end measures each command and reports
// it to a Profiler:
//
//	options, err := hotkeys.ParseStart(args[2:], asCluster)
//	profiler.Start(options, now)
//	profiler.Record(&use, now) // for each command, while Active
//	profile, ok := profiler.Profile(now)
//
// The profiler tracks only 256 keys at a time (see keysample.Counts), so the figure reported for a
// key is a lower bound.
package hotkeys
