package netloop

// Descriptors describes how the process's file descriptor limit is divided up. Client connections
// must leave enough descriptors for the log, snapshots, peers and the admin port.
type Descriptors struct {
	Limit   int // 0 if unknown, which means no limit
	Clients int // maximum number of client connections
	// Lingering is the maximum number of sockets that may stay open after their session has ended,
	// so that the client can read its last replies. See lingerTime.
	Lingering int
}

// One eighth of the descriptors is reserved for the rest of the process. The reserve is clamped to
// these bounds, and never exceeds half of the limit.
const (
	minReserve = 64
	maxReserve = 1024
)

// maxLingering is the maximum number of lingering sockets. They do not count toward
// max-connections.
const maxLingering = 128

// DivideDescriptors divides up a limit on open files, such as the result of DescriptorLimit. Zero
// means no limit.
func DivideDescriptors(limit int) Descriptors {
	if limit <= 0 {
		return Descriptors{Lingering: maxLingering}
	}
	// For example, a limit of 1024 reserves 128 descriptors and leaves 896 for clients. Lingering
	// sockets may use a quarter of the reserve, which is 32.
	reserve := min(max(minReserve, min(limit/8, maxReserve)), limit/2)
	return Descriptors{Limit: limit, Clients: max(limit-reserve, 1), Lingering: min(maxLingering, reserve/4)}
}
