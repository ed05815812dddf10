package server

import (
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// setNotifications applies the setting keyspace-events.
func (s *Server) setNotifications(events string) {
	var now *string
	if events = strings.ReplaceAll(events, "A", config.AllKeyspaceEvents); strings.ContainsAny(events, "KE") {
		now = &events
	}
	switch old := s.notifications.Swap(now); {
	case old == nil && now != nil:
		s.node.Observation().Interest(1)
	case old != nil && now == nil:
		s.node.Observation().Interest(-1)
	}
}

// notify publishes a change of a key to the subscribers on this node (keyspace notifications), if its class is in events. They get the message when
// the log is safe. The key is locked.
func (s *Server) notify(events string, c *store.Change) {
	if strings.IndexByte(events, c.Class) < 0 {
		return
	}
	after := uint64(0)
	if c.Version != 0 {
		after = s.partition(c.Key).Found(c.Version)
	}
	db, key := database.Split(c.Key)
	prefix := "@" + strconv.Itoa(db) + "__:"
	if strings.Contains(events, "K") {
		s.broker.Notify(append([]byte("__keyspace"+prefix), key...), []byte(c.Event), key, after)
	}
	if strings.Contains(events, "E") {
		s.broker.Notify([]byte("__keyevent"+prefix+c.Event), key, key, after)
	}
}

// notifyMiss publishes that a read has not found its key.
func (s *Server) notifyMiss(key []byte) {
	if events := s.notifications.Load(); events != nil {
		s.notify(*events, &store.Change{Key: key, Event: "keymiss", Class: 'm'})
	}
}
