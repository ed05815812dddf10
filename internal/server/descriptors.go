package server

import "github.com/prakashpandey/vegadb/internal/base/config"

// descriptors distributes the files that the process may open. Client connections must leave enough for the
// log, snapshots, peers and the admin port.
type descriptors struct {
	limit     int // 0: unknown, so there is no limit
	clients   int // maximum number of client connections
	lingering int // maximum number of sockets that stay open after the end of their connection, see lingerTime
}

// Descriptors that are reserved for the rest of the process: an eighth of all, within these limits, and
// never more than half.
const (
	leastReserve = 64
	mostReserve  = 1024
)

// maxFarewells is the maximum number of such sockets. They do not count for max-connections.
const maxFarewells = 128

func divideDescriptors(limit int) descriptors {
	if limit <= 0 {
		return descriptors{lingering: maxFarewells}
	}
	reserve := min(max(leastReserve, min(limit/8, mostReserve)), limit/2)
	return descriptors{limit: limit, clients: max(limit-reserve, 1), lingering: min(maxFarewells, reserve/4)}
}

// maxConnections returns the maximum number of client connections.
func (s *Server) maxConnections(c *config.Server) int {
	most := min(c.MaxConnections, s.connectionsWithin(c.BufferLimit))
	if s.descriptors.clients == 0 {
		return most
	}
	return min(most, s.descriptors.clients)
}

// checkConnections logs a warning if the process cannot have max-connections connections.
func (s *Server) checkConnections(c *config.Server) {
	switch most := s.maxConnections(c); most {
	case c.MaxConnections:
	case s.connectionsWithin(c.BufferLimit):
		s.logger.Warn("max-connections is above what buffer-limit allows: raise buffer-limit or lower max-connections",
			"max_connections", c.MaxConnections, "buffer_limit", c.BufferLimit, "connections_allowed", most)
	default:
		s.logger.Warn("max-connections is above what the limit on open files allows: raise the limit (ulimit -n, LimitNOFILE) or lower the setting",
			"max_connections", c.MaxConnections, "open_files_limit", s.descriptors.limit, "connections_allowed", most)
	}
}
