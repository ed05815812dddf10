// Package zset has the commands on sorted sets, and the geo commands, which keep places in a sorted
// set with their geohash as the score.
package zset
