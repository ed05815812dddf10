package server

import "github.com/prakashpandey/vegadb/internal/base/config"

// maxConnections returns the maximum number of client connections.
func (s *Server) maxConnections(c *config.Server) int {
	most := min(c.MaxConnections, s.connectionsWithin(c.BufferLimit))
	if s.descriptors.Clients == 0 {
		return most
	}
	return min(most, s.descriptors.Clients)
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
			"max_connections", c.MaxConnections, "open_files_limit", s.descriptors.Limit, "connections_allowed", most)
	}
}
