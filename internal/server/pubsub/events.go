package pubsub

import (
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	// eventChannels is the common prefix of the channels of keyspace events.
	eventChannels = "__key"
	// classMiss is the letter of the event keymiss.
	classMiss = 'm'
)

// SetKeyspaceEvents applies the setting notify-keyspace-events, for example "KEA".
func (h *Hub) SetKeyspaceEvents(letters string) {
	letters = strings.ReplaceAll(letters, "A", config.AllKeyspaceEvents)
	var now *string
	if strings.ContainsAny(letters, "KE") {
		now = &letters
	}
	switch old := h.letters.Swap(now); {
	case old == nil && now != nil:
		h.observe(1)
	case old != nil && now == nil:
		h.observe(-1)
	}
}

// eventLetters returns the setting with "A" written out; "" if no events are published.
func (h *Hub) eventLetters() string {
	if letters := h.letters.Load(); letters != nil {
		return *letters
	}
	return ""
}

func hasClass(letters string, class byte) bool { return strings.IndexByte(letters, class) >= 0 }

// emit passes an event of this node to its subscribers, and to the relays of other processes.
func (h *Hub) emit(c *store.Change) {
	e := wire.Event{Key: c.Key, Name: c.Event, Class: c.Class, Version: c.Version}
	h.feeds.add(&e)
	if letters := h.eventLetters(); hasClass(letters, c.Class) {
		h.publishEvent(letters, &e, Message{After: h.positionOf(c)})
	}
}

func (h *Hub) emitMiss(key []byte) {
	if hasClass(h.eventLetters(), classMiss) {
		h.emit(&store.Change{Key: key, Event: "keymiss", Class: classMiss})
	}
}

// publishEvent publishes an event in the channel of its key (K) and in that of its name (E). It
// fills in the channel, the payload and the key of m.
func (h *Hub) publishEvent(letters string, e *wire.Event, m Message) {
	db, key := database.Split(e.Key)
	m.Key = key
	if key == nil {
		m.Key = []byte{} // nil would skip the check of the user's rights
	}
	suffix := "@" + strconv.Itoa(db) + "__:"
	if hasClass(letters, 'K') {
		m.Channel = append([]byte("__keyspace"+suffix), key...)
		m.Payload = []byte(e.Name)
		h.publish(m)
	}
	if hasClass(letters, 'E') {
		m.Channel = []byte("__keyevent" + suffix + e.Name)
		m.Payload = key
		h.publish(m)
	}
}
