package session

import (
	"github.com/prakashpandey/vegadb/internal/base/config"
)

// MaxConnections returns the maximum number of client connections.
func (s *Shared) MaxConnections(c *config.Server) int {
	most := min(c.MaxConnections, s.connectionsWithin(c.BufferLimit))
	if s.Descriptors.Clients == 0 {
		return most
	}
	return min(most, s.Descriptors.Clients)
}

// CheckConnections logs a warning if the process cannot have max-connections connections.
func (s *Shared) CheckConnections(c *config.Server) {
	switch most := s.MaxConnections(c); most {
	case c.MaxConnections:
	case s.connectionsWithin(c.BufferLimit):
		s.Logger.Warn("max-connections is above what buffer-limit allows: raise buffer-limit or lower max-connections",
			"max_connections", c.MaxConnections, "buffer_limit", c.BufferLimit, "connections_allowed", most)
	default:
		s.Logger.Warn("max-connections is above what the limit on open files allows: "+
			"raise the limit (ulimit -n, LimitNOFILE) or lower the setting",
			"max_connections", c.MaxConnections, "open_files_limit", s.Descriptors.Limit, "connections_allowed", most)
	}
}
