package metrics

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"
)

// An error message can quote a key or a value, so there is no bound on how long or how varied the
// messages are. These limits keep the memory that is used for them bounded.
const (
	errorTextsPerCommand = 4
	maxErrorTextBytes    = 200
)

// ErrorText describes an error message that a command returned recently.
type ErrorText struct {
	Command string `json:"command"`
	Text    string `json:"text"`  // starts with the error code, such as WRONGTYPE
	Count   uint64 `json:"count"` // occurrences since the entry was created
	At      int64  `json:"t"`     // latest occurrence, in Unix ms
}

// commandErrors holds the name of a command and its most recent distinct error messages.
type commandErrors struct {
	name   string
	mu     sync.Mutex
	latest []ErrorText // guarded by mu; oldest first
}

func (e *commandErrors) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.latest = nil
}

// RecordError records the message of a RESP error reply for display in the console. It does not
// increment the error count; use Fail for that. It allocates only if the message is not already
// recorded.
func (c *Calls) RecordError(reply []byte) {
	text := bytes.TrimPrefix(reply[:min(len(reply), maxErrorTextBytes)], []byte("-"))
	text, _, _ = bytes.Cut(text, []byte("\r"))
	e := c.command
	e.mu.Lock()
	defer e.mu.Unlock()
	// A known message keeps its count and moves to the end of the list, which makes it the newest.
	var entry ErrorText
	if i := slices.IndexFunc(e.latest, func(known ErrorText) bool { return known.Text == string(text) }); i >= 0 {
		entry = e.latest[i]
		e.latest = slices.Delete(e.latest, i, i+1)
	} else {
		entry = ErrorText{Command: e.name, Text: string(text)}
	}
	if len(e.latest) == errorTextsPerCommand {
		e.latest = slices.Delete(e.latest, 0, 1)
	}
	entry.Count++
	entry.At = time.Now().UnixMilli()
	e.latest = append(e.latest, entry)
}

// ErrorTexts returns the recent error messages of all commands, newest first.
func (c *Counters) ErrorTexts() (all []ErrorText) {
	for _, command := range c.commands {
		command.mu.Lock()
		all = append(all, command.latest...)
		command.mu.Unlock()
	}
	slices.SortStableFunc(all, func(a, b ErrorText) int { return cmp.Compare(b.At, a.At) })
	return all
}
