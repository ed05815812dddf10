package session

import (
	"cmp"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// This file decides who gets memory when buffer-limit is used up. memory.go counts the
// memory of a connection, and the engine that of scripts. See docs/decisions/0046.

// LowOnBuffers reports whether more than half of buffer-limit is in use. Then pipelines are slowed down
// (backpressure), which keeps the other half for requests that cannot be divided.
func (s *Shared) LowOnBuffers() bool { return s.Buffers.Used() > s.Buffers.Capacity()/2 }

// wouldBeLow reports whether LowOnBuffers would be true with n more bytes in use.
func (s *Shared) wouldBeLow(n int) bool { return s.Buffers.Used()+int64(n) > s.Buffers.Capacity()/2 }

// excess returns by how many bytes buffer-limit is exceeded. It is negative while there is room.
func (s *Shared) excess() int64 { return s.Buffers.Used() - s.Buffers.Capacity() }

// trimPool lets the idle buffers of the pool have a quarter of buffer-limit, as long as requests use at most half
// of it. So both together stay within the limit.
func (s *Shared) trimPool() {
	if s.LowOnBuffers() {
		buffers.Trim(0)
	} else {
		buffers.Trim(int(min(s.Buffers.Base(), s.Buffers.Capacity()) / 4))
	}
}

// reclaimBorrowed ends the largest connections and scripts if the data needs the memory that they have borrowed.
func (s *Shared) reclaimBorrowed() {
	const maxEvictions = 16 // each one looks at all connections
	for range maxEvictions {
		excess := min(s.excess(), s.Buffers.Used()-s.Buffers.Base())
		if excess <= 0 || !s.Buffers.InContainer() || s.evictAbove(0, excess) {
			return
		}
	}
}

// bufferErrors returns the errors that name the limit in force.
func (s *Shared) bufferErrors() (full, tooSmall error) {
	if s.Buffers.Capacity() < s.Buffers.Limit() {
		return request.ErrContainerFull, request.ErrContainerTooSmall
	}
	return request.ErrBuffersFull, request.ErrBuffersTooSmall
}

// TakeBuffers charges n bytes to an account. If the budget is used up, it ends a connection or script
// that holds much more than this account would. Otherwise one client could keep the whole budget.
func (s *Shared) TakeBuffers(account *budget.Account, n int) error {
	if s.wouldBeLow(n) {
		buffers.Trim(0)
	}
	if account.Take(n) {
		return nil
	}
	wanted := account.Held() + int64(n)
	soon := s.HasNode() && s.Local.Memory.FreeReplies()
	freed := s.evictAbove(2*wanted, s.Buffers.Shortfall(n))
	full, tooSmall := s.bufferErrors()
	switch {
	case freed && account.TakeReserve(n): // until the evicted memory is free
		return nil
	case account.Take(n): // an earlier eviction has ended during the search
		return nil
	case !freed && wanted > max(s.Buffers.Base(), s.Buffers.Capacity())/2 && !soon:
		return tooSmall // another attempt would hardly help
	}
	s.BufferRefusals.Add(1)
	return full
}

// evictAbove reports whether lack bytes will be free in a moment. Unless earlier evictions free that
// much, it ends the connection or script that holds the most memory, if that is more than least
// bytes and more than budget.Small.
func (s *Shared) evictAbove(least, lack int64) bool {
	most := max(least, budget.Small)
	var largest *Session
	for _, ses := range s.Sessions.Open() {
		switch held := ses.Account.Held(); {
		case ses.Disconnecting.Load():
			lack -= held
		case held > most && ses.RemoteAddr.IsValid(): // another node's connection serves many clients
			most = held
			largest = ses
		}
	}
	var evictScript func()
	var held, ending int64
	if s.Engine != nil {
		evictScript, held, ending = s.Engine.LargestScript()
	}
	lack -= ending
	switch {
	case lack <= 0:
		return true
	case held > most:
		evictScript()
		return held >= lack
	case largest == nil:
		return false
	}
	if !largest.Disconnecting.Swap(true) {
		s.recordClose(largest, metrics.ClosedBufferLimit, fmt.Errorf("%s: %d bytes", request.ErrEvicted.Text, most))
		go largest.evict() // it may lock the session, and the caller may have locked another one
	}
	return most >= lack
}

// evictTime is how long an evicted connection has to receive its error.
const evictTime = 100 * time.Millisecond

// evict closes the connection to free its memory. It is safe for concurrent use.
func (s *Session) evict() {
	if s.Status.Activity.Unsent.Load() > 0 {
		s.Link.Disconnect() // the client would not read the error either
		return
	}
	time.AfterFunc(evictTime, s.Link.Disconnect)
	closeWithError := s.NewSignal(func() {
		if !s.Closing && !s.Closed() {
			s.Closing = true
			s.dropInput(request.ErrEvicted)
		}
	})
	closeWithError.Deliver()
}

// The memory of a connection without requests, in bytes. Both include freeBytes.
const (
	loopConnectionBytes   = 12 << 10
	streamConnectionBytes = 48 << 10 // with two goroutines, or the buffers of TLS
)

// leastConnections are allowed with any buffer-limit.
const leastConnections = 64

// connectionsWithin returns how many connections without requests fit into half of a buffer-limit.
func (s *Shared) connectionsWithin(limit int64) int {
	return int(max(min(limit/2/int64(s.connectionBytes), 1<<30), leastConnections))
}

// UseDriver sets what each connection is charged when it is accepted, which depends on the driver of
// the client port.
func (s *Shared) UseDriver(driver netloop.Driver) {
	s.connectionBytes = loopConnectionBytes
	if _, streams := driver.(*netloop.Streams); streams || s.TLS != nil {
		s.connectionBytes = streamConnectionBytes
	}
}

// MaxConnections returns the maximum number of client connections.
func (s *Shared) MaxConnections(c *config.Server) int {
	byDescriptors := cmp.Or(s.Descriptors.Clients, c.MaxConnections) // 0: the limit on open files is unknown
	return min(c.MaxConnections, s.connectionsWithin(c.BufferBase()), byDescriptors)
}

// CheckConnections logs the real limit if the process cannot have max-connections connections.
func (s *Shared) CheckConnections(c *config.Server) {
	switch most := s.MaxConnections(c); most {
	case c.MaxConnections:
	case s.connectionsWithin(c.BufferBase()):
		if c.MaxConnections == config.Default().MaxConnections { // normal in a small container
			s.Logger.Info("buffer-limit, or the container's memory, limits the number of connections",
				"buffer_limit", c.BufferBase(), "connections_allowed", most)
			return
		}
		s.Logger.Warn("max-connections is above what buffer-limit allows, or the container if that is not set: "+
			"raise buffer-limit or lower max-connections",
			"max_connections", c.MaxConnections, "buffer_limit", c.BufferBase(), "connections_allowed", most)
	default:
		s.Logger.Warn("max-connections is above what the limit on open files allows: "+
			"raise the limit (ulimit -n, LimitNOFILE) or lower the setting",
			"max_connections", c.MaxConnections, "open_files_limit", s.Descriptors.Limit, "connections_allowed", most)
	}
}
