package metrics

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"
)

// Error messages can contain keys and values, so both their number and their length are limited.
const (
	errorTextsPerCommand = 4
	maxErrorTextBytes    = 200
)

// ErrorText is an error message that a command has returned.
type ErrorText struct {
	Command string `json:"command"`
	Text    string `json:"text"`  // starts with the error's code, such as WRONGTYPE
	Count   uint64 `json:"count"` // since the message was last forgotten
	At      int64  `json:"t"`     // unix ms of the latest occurrence
}

// errorTexts holds the latest distinct error messages of one command.
type errorTexts struct {
	mu     sync.Mutex
	latest []ErrorText // guarded by mu; the newest is the last
}

func (e *errorTexts) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.latest = nil
}

// NoteError remembers the message of an error reply in RESP, for the console. It does not count
// the error: see Fail. It allocates only for a message that it does not have yet.
func (c *Calls) NoteError(reply []byte) {
	text := bytes.TrimPrefix(reply[:min(len(reply), maxErrorTextBytes)], []byte("-"))
	text, _, _ = bytes.Cut(text, []byte("\r"))
	e := &c.texts
	e.mu.Lock()
	defer e.mu.Unlock()
	var entry ErrorText
	if i := slices.IndexFunc(e.latest, func(known ErrorText) bool { return known.Text == string(text) }); i >= 0 {
		entry = e.latest[i]
		e.latest = slices.Delete(e.latest, i, i+1)
	} else {
		entry = ErrorText{Command: c.name, Text: string(text)}
	}
	if len(e.latest) == errorTextsPerCommand {
		e.latest = slices.Delete(e.latest, 0, 1)
	}
	entry.Count++
	entry.At = time.Now().UnixMilli()
	e.latest = append(e.latest, entry)
}

// ErrorTexts returns the latest error messages of all commands, the newest first.
func (c *Counters) ErrorTexts() (all []ErrorText) {
	c.eachCommand(func(calls *Calls) {
		calls.texts.mu.Lock()
		defer calls.texts.mu.Unlock()
		all = append(all, calls.texts.latest...)
	})
	slices.SortStableFunc(all, func(a, b ErrorText) int { return cmp.Compare(b.At, a.At) })
	return all
}
