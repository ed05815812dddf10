//go:build integration || long

package server

import (
	"github.com/prakashpandey/vegadb/internal/server/native"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/redis"
)

// Redis and Native expose the protocol services to the tests in package server_test.
func (s *Server) Redis() *redis.Service   { return s.redis }
func (s *Server) Native() *native.Service { return s.native }

// SetDriver replaces the driver of the client port. Call it before Start.
func (s *Server) SetDriver(driver netloop.Driver) { s.driver = driver }
