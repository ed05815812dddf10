// Package crosspartition measures the writes that cross partitions, and the requests that would cross a new border.
// A border is the slot at which a split would divide a partition.
//
//   - [Meter] counts the writes of one node in the last minute, and finds the scripts and key patterns
//     that cross most. [Describe] suggests a hash tag for their keys.
//   - [Policy] decides whether the leaders should be on the coordinator's node, for the setting
//     "leaders auto".
//   - [Borders] samples the requests within partitions by their slots, for automatic splits.
//
// The package has no goroutines and no clock: its user calls Meter.EndPeriod and Policy.Observe once in
// each [Period]. Its results are estimates. No promise about data depends on them.
package crosspartition
