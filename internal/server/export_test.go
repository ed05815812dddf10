//go:build integration || long

package server

import (
	"github.com/prakashpandey/vegadb/internal/server/native"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/redis"
)

// This file gives the external tests in package server_test access to unexported fields of Server.
// It is compiled only into the test binary.

// Redis and Native return the services that implement the two client protocols, RESP and VegaDB's
// native binary protocol. Tests use them to reach state that is shared by all connections, for
// example to check whether the MONITOR hook is active.
func (s *Server) Redis() *redis.Service   { return s.redis }
func (s *Server) Native() *native.Service { return s.native }

// SetDriver replaces the driver, which performs the network I/O of the client port. It lets a test
// choose between event loops and goroutines per connection. Call it before Start.
func (s *Server) SetDriver(driver netloop.Driver) { s.driver = driver }
