// Package zset implements the Redis sorted set commands, such as ZADD and ZRANGE, and the
// geospatial commands.
//
// A sorted set is stored as a store.Collection that is ordered by score and then by member, so a
// member's position in the collection is its rank. A geospatial index is an ordinary sorted set in
// which each member's score is the geohash of its coordinates.
package zset
