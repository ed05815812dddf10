package config

import (
	"fmt"
	"strings"
)

// This file parses the keyspace-events setting. As with Redis's notify-keyspace-events, the value
// is a string of letters, each of which enables a class of notifications or a kind of channel. For
// example, "KEA" publishes the events in AllKeyspaceEvents on both keyspace (K) and keyevent (E)
// channels.

// AllKeyspaceEvents lists the event classes that the letter A selects in keyspace-events.
const AllKeyspaceEvents = "g$lshzxetd"

// otherEventLetters lists the event classes that A does not include and the letters that select
// channels, in Redis's order. Redis's class a (arrays) is accepted but ignored.
const otherEventLetters = "nocKEmSTIV"

// eventsValue is the value type of keyspace-events. It accepts the letters in any order and stores
// them in canonical form.
type eventsValue struct{ stringValue }

func (v eventsValue) Set(text string) error {
	// Trimming the valid letters from both ends leaves text only if it contains an invalid letter.
	if other := strings.Trim(text, AllKeyspaceEvents+"Aa"+otherEventLetters); other != "" {
		return fmt.Errorf("%q is not an event class: use letters from %s (or A for all of them), plus K, E or both",
			excerpt(other), AllKeyspaceEvents)
	}
	canonical := ""
	for _, class := range AllKeyspaceEvents {
		if strings.ContainsRune(text, class) {
			canonical += string(class)
		}
	}
	if canonical == AllKeyspaceEvents || strings.Contains(text, "A") {
		canonical = "A"
	}
	for _, other := range otherEventLetters {
		if strings.ContainsRune(text, other) {
			canonical += string(other)
		}
	}
	*v.p = canonical
	return nil
}

// CheckKeyspaceEvents returns an error if text is not a valid value for keyspace-events.
func CheckKeyspaceEvents(text string) error {
	return eventsValue{stringValue{p: new(string)}}.Set(text)
}

// ShortKeyspaceEvents returns the canonical form of a keyspace-events value, in which each letter
// appears at most once. It returns "" if text is invalid.
func ShortKeyspaceEvents(text string) (letters string) {
	_ = eventsValue{stringValue{p: &letters}}.Set(text)
	return letters
}
