package resp

import "math"

// Limits holds the maximum sizes that a Parser accepts. A request that exceeds them is a protocol
// error.
type Limits struct {
	MaxArgs   int // arguments per command, including the command name
	MaxBulk   int // bytes per argument
	MaxQuery  int // bytes per command, as sent on the wire
	MaxInline int // bytes per inline command

	// Unauthenticated selects the error texts that Redis uses for clients that have not yet authenticated.
	Unauthenticated bool
}

// DefaultLimits returns the limits for an authenticated connection, before the server's settings
// are applied. As in Redis, only the size of a command limits its number of arguments in practice.
func DefaultLimits() Limits {
	return Limits{MaxArgs: math.MaxInt32, MaxBulk: 512 << 20, MaxQuery: 1 << 30, MaxInline: 64 << 10}
}

// UnauthenticatedLimits returns the limits for a client that has not authenticated yet.
func UnauthenticatedLimits() Limits {
	return Limits{MaxArgs: 10, MaxBulk: 16 << 10, MaxQuery: 1 << 20, MaxInline: 64 << 10, Unauthenticated: true}
}
