package undo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/changelog"
)

// An Event is a flush or a database swap that was found in the change log. Users list the events in
// order to pick one to undo (see Before).
type Event struct {
	ID      uint64    `json:"id"` // index of its record in partition 0
	Time    time.Time `json:"time"`
	Command string    `json:"command"` // such as "FLUSHDB 3"
	// Databases lists the databases that were flushed or swapped, in ascending order. If
	// AllDatabases is set, the event flushed every database, and only the first 16 are listed.
	Databases    []int `json:"databases"`
	AllDatabases bool  `json:"all_databases,omitempty"`
	// GapFollows is true if the change log has a gap after this event, which may hide later events.
	GapFollows bool `json:"gap_follows,omitempty"`
	// User and Client identify who sent the request. They are empty if the node that received it
	// does not respond, or lost this information in a crash.
	User   string `json:"user,omitempty"`
	Client string `json:"client,omitempty"`

	batch changelog.Batch
}

// Before returns the target for the state just before the event.
func (e *Event) Before() Target { return Target{time: e.Time.UnixMilli(), event: e.ID, batch: e.batch} }

// maxRequestSkew is the largest expected difference between the time of a request and the time of
// its record. It allows for a flush waiting up to ten seconds for a leader.
const maxRequestSkew = 15 * time.Second

// Events returns the flushes and swaps in the change log, oldest first.
func (p *Past) Events(ctx context.Context) ([]Event, error) {
	if err := p.loadEnds(ctx); err != nil {
		return nil, err
	}
	return p.newestEvents(ctx, p.Ends[0].Index, math.MaxInt)
}

// newestEvents returns up to limit of the most recent events. end is the last index in partition 0.
func (p *Past) newestEvents(ctx context.Context, end uint64, limit int) (events []Event, err error) {
	// Every flush and swap has a record in partition 0, so no other partition needs to be read.
	// A read that fails with a GapError or makes no progress has hit a gap, and the loop skips to
	// the next span.
	for after, ok := p.spanFrom(0, 0); ok && after < end; {
		page, err := p.events.Read(ctx, 0, after)
		if _, gap := errors.AsType[*changelog.GapError](err); gap || (err == nil && page.Last == after) {
			for i := range events {
				events[i].GapFollows = !p.isRerun(&events[i])
			}
			after, ok = p.spanFrom(0, after+1)
			continue
		}
		if err != nil {
			return nil, err
		}
		for i := range page.Records {
			if events, err = appendEvent(events, &page.Records[i]); err != nil {
				return nil, err
			}
		}
		events = events[max(len(events)-limit, 0):]
		after = page.Last
	}
	events = slices.DeleteFunc(events, func(e Event) bool { return !p.Allows(e.Before()) })
	return p.withUsers(events), nil
}

// isRerun reports whether an earlier undo has asked the nodes to retain the state before e (see
// Past.Retain), and no node knows of a later event. In that case the retention hold itself may have
// caused the gap after e, and the gap must not prevent the user from rerunning the same command.
func (p *Past) isRerun(e *Event) bool {
	at := e.Time.UnixMilli()
	return slices.ContainsFunc(p.Holds, func(h changelog.RetentionHold) bool { return h.Time == at }) &&
		!slices.ContainsFunc(p.Requests, func(r changelog.Request) bool { return r.Time > at })
}

// spanFrom returns the start of the partition's first available span that begins at or after index.
// A span is a contiguous range of records that some node still has.
func (p *Past) spanFrom(partition int, index uint64) (after uint64, ok bool) {
	after = math.MaxUint64
	for _, s := range p.Spans {
		if s.Partition == partition && s.After >= index {
			after = min(after, s.After)
			ok = true
		}
	}
	return after, ok
}

// appendEvent converts a record that contains flushes or swaps to an Event, and appends it to
// events.
func appendEvent(events []Event, r *changelog.Record) ([]Event, error) {
	commands, err := changelog.DecodeCommands(r.Ops)
	var texts []string
	affected := r.Flushed
	for _, c := range commands {
		if len(c.Keys) > 0 {
			continue
		}
		affected = affected.Union(databasesOf(&c))
		text := string(bytes.Join(c.Args, []byte(" ")))
		if text == "FLUSHDB" {
			text += " " + strconv.Itoa(c.Database)
		}
		texts = append(texts, text)
	}
	if !r.Flushed.IsEmpty() {
		texts = append(texts, flushesOf(r.Flushed)+" (script or transaction)")
	}
	e := Event{ID: r.Index, Time: time.UnixMilli(r.Time), Command: strings.Join(texts, ", "), batch: r.Batch}
	e.AllDatabases = affected.IsAll()
	e.Databases = affected.Numbers()
	for db := 0; e.AllDatabases && db < database.Low; db++ {
		e.Databases = append(e.Databases, db)
	}
	return append(events, e), err
}

// databasesOf returns the databases that a flush or swap affects. Only a swap has arguments.
func databasesOf(c *changelog.Command) database.Set {
	if len(c.Args) == 1 {
		return database.SetOf(c.Database)
	}
	var numbers []int
	for _, arg := range c.Args[1:] {
		db, _ := strconv.Atoi(string(arg)) // written by package redo
		numbers = append(numbers, db)
	}
	return database.SetOf(numbers...)
}

// flushesOf formats a changelog.Record.Flushed set as the equivalent commands.
func flushesOf(flushed database.Set) string {
	if flushed.IsAll() {
		return "FLUSHALL"
	}
	var texts []string
	for _, number := range flushed.Numbers() {
		texts = append(texts, "FLUSHDB "+strconv.Itoa(number))
	}
	return strings.Join(texts, ", ")
}

// withUsers fills in each event's user and client from the request for the same command that is
// closest in time. Requests that match no event had no effect and are ignored.
func (p *Past) withUsers(events []Event) []Event {
	type match struct {
		event, request int
		distance       time.Duration
	}
	var matches []match
	for i, e := range events {
		for j, r := range p.Requests {
			distance := e.Time.Sub(time.UnixMilli(r.Time)).Abs()
			if distance < maxRequestSkew && strings.Contains(e.Command, r.Command) {
				matches = append(matches, match{i, j, distance})
			}
		}
	}
	// Match the closest pairs first, so that an event whose request was lost does not claim another
	// event's request.
	slices.SortStableFunc(matches, func(a, b match) int { return cmp.Compare(a.distance, b.distance) })
	hasUser := make([]bool, len(events))
	used := make([]bool, len(p.Requests))
	for _, m := range matches {
		if !hasUser[m.event] && !used[m.request] {
			events[m.event].User = p.Requests[m.request].User
			events[m.event].Client = p.Requests[m.request].Client
			hasUser[m.event] = true
			used[m.request] = true
		}
	}
	return events
}
