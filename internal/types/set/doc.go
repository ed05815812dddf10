// Package set implements the Redis set commands, such as SADD, SPOP and SINTER.
//
// A set is stored as a store.Collection in which each member is the key of an element with no
// value. Intersections, unions and differences are in combine.go.
package set
