package netloop

// Descriptors distributes the files that the process may open. Client connections must leave enough for the
// log, snapshots, peers and the admin port.
type Descriptors struct {
	Limit     int // 0: unknown, so there is no limit
	Clients   int // maximum number of client connections
	Lingering int // maximum number of sockets that stay open after the end of their connection, see lingerTime
}

// Descriptors that are reserved for the rest of the process: an eighth of all, within these limits, and
// never more than half.
const (
	leastReserve = 64
	mostReserve  = 1024
)

// maxLingering is the maximum number of lingering sockets. They do not count for max-connections.
const maxLingering = 128

// DivideDescriptors divides a limit on open files, such as DescriptorLimit. 0 means no limit.
func DivideDescriptors(limit int) Descriptors {
	if limit <= 0 {
		return Descriptors{Lingering: maxLingering}
	}
	reserve := min(max(leastReserve, min(limit/8, mostReserve)), limit/2)
	return Descriptors{Limit: limit, Clients: max(limit-reserve, 1), Lingering: min(maxLingering, reserve/4)}
}
