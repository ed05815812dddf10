package config

import (
	"fmt"
	"strings"
)

// AllKeyspaceEvents are the classes of events that A stands for in keyspace-events.
const AllKeyspaceEvents = "g$lshzxetd"

// otherEventLetters are the classes that A leaves out, and the kinds of channels, in Redis's order.
// Redis's class a, of arrays, is accepted and dropped.
const otherEventLetters = "nocKEmSTIV"

// eventsValue is the value of notify-keyspace-events: letters in any order.
type eventsValue struct{ stringValue }

func (v eventsValue) Set(text string) error {
	if other := strings.Trim(text, AllKeyspaceEvents+"Aa"+otherEventLetters); other != "" {
		return fmt.Errorf("%q is no class of events: use letters of %s, A for all of them, and K, E or both",
			excerpt(other), AllKeyspaceEvents)
	}
	set := ""
	for _, class := range AllKeyspaceEvents {
		if strings.ContainsRune(text, class) {
			set += string(class)
		}
	}
	if set == AllKeyspaceEvents || strings.Contains(text, "A") {
		set = "A"
	}
	for _, other := range otherEventLetters {
		if strings.ContainsRune(text, other) {
			set += string(other)
		}
	}
	*v.p = set
	return nil
}

// CheckKeyspaceEvents returns an error unless text is a value of keyspace-events.
func CheckKeyspaceEvents(text string) error {
	return eventsValue{stringValue{p: new(string)}}.Set(text)
}

// ShortKeyspaceEvents returns a value of keyspace-events with each letter once; "" if it is invalid.
func ShortKeyspaceEvents(text string) (letters string) {
	_ = eventsValue{stringValue{p: &letters}}.Set(text)
	return letters
}
