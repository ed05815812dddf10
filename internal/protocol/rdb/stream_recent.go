package rdb

import (
	"math"
	"slices"
)

// This file has the state that Redis 8.6 and 8.8 have added to streams. Dump uses their formats
// only for a stream that has such state, so older servers can read all others.

// Producers is what a stream knows of the latest requests of XADD with IDMP, to recognize repeated ones.
type Producers struct {
	Seconds           uint64 // how long a request is remembered
	MaxRequests       uint64 // of each producer
	List              []Producer
	Added, Duplicates uint64 // requests that were ever executed, and recognized
}

// Producer is a producer with its requests, the oldest first.
type Producer struct {
	Name     []byte
	Requests []Request
}

// Request is the idempotency key of an XADD, and the entry that it has added.
type Request struct {
	Key   []byte
	Entry StreamID
}

// The defaults and the limits of Producers.Seconds and Producers.MaxRequests in Redis.
const (
	DefaultSeconds, MostSeconds   = 100, 86400
	DefaultRequests, MostRequests = 100, 10000
)

// NewProducers returns the state of a new stream.
func NewProducers() *Producers {
	return &Producers{Seconds: DefaultSeconds, MaxRequests: DefaultRequests}
}

// Unused reports whether p is nil or the state of a new stream.
func (p *Producers) Unused() bool {
	if p == nil {
		return true
	}
	hasDefaults := p.Seconds == DefaultSeconds && p.MaxRequests == DefaultRequests
	return hasDefaults && len(p.List) == 0 && p.Added == 0 && p.Duplicates == 0
}

func (d *decoder) producers() *Producers {
	p := &Producers{Seconds: d.length(), MaxRequests: d.length()}
	for range d.items {
		producer := Producer{Name: d.text()}
		for range d.items {
			producer.Requests = append(producer.Requests, Request{d.text(), d.id()})
		}
		p.List = append(p.List, producer)
	}
	p.Added = d.length()
	p.Duplicates = d.length()
	return p
}

func (p *Producers) append(dst []byte) []byte {
	dst = appendLengths(dst, p.Seconds, p.MaxRequests, uint64(len(p.List)))
	for _, producer := range p.List {
		dst = appendLength(appendText(dst, producer.Name), uint64(len(producer.Requests)))
		for _, r := range producer.Requests {
			dst = appendLengths(appendText(dst, r.Key), r.Entry.Ms, r.Entry.Seq)
		}
	}
	return appendLengths(dst, p.Added, p.Duplicates)
}

// UsesRelease reports whether XNACK has left a trace in the group: a released entry, or the
// number of deliveries that FATAL sets.
func (g *Group) UsesRelease() bool {
	return len(g.Released) > 0 || slices.ContainsFunc(g.Pending, func(p Pending) bool { return p.Count == math.MaxInt64 })
}

// code returns the oldest format that has room for all of the stream.
func (s *Stream) code() uint8 {
	switch {
	case s.plain:
	case slices.ContainsFunc(s.Groups, func(g Group) bool { return g.UsesRelease() }):
		return codeStream5
	case !s.Producers.Unused():
		return codeStream4
	}
	return codeStream2
}

// HasRecentStream reports whether a payload of DUMP has a stream in a format of Redis 8.6 or later.
func HasRecentStream(payload []byte) bool {
	return len(payload) > 0 && (payload[0] == codeStream4 || payload[0] == codeStream5)
}

// MakePlain removes the state that servers before Redis 8.6 do not have. Released entries get a new
// consumer with an empty name, from which others can claim them.
func (s *Stream) MakePlain() {
	s.Producers = nil
	s.plain = true
	for i := range s.Groups {
		if g := &s.Groups[i]; len(g.Released) > 0 {
			g.Consumers = append(g.Consumers, Consumer{Active: -1})
			g.adoptReleased(len(g.Consumers) - 1)
		}
	}
}

func (g *Group) adoptReleased(consumer int) {
	g.Released = nil
	for i := range g.Pending {
		if p := &g.Pending[i]; p.Consumer == NoConsumer {
			p.Consumer = consumer
		}
	}
}

// WithPlainStream converts a payload of DUMP as Stream.MakePlain does. Other values stay as they are.
func WithPlainStream(payload []byte) ([]byte, error) {
	if !HasRecentStream(payload) {
		return payload, nil
	}
	v, err := Restore(payload)
	if err != nil {
		return nil, err
	}
	for i := range v.Stream.Groups { // servers refuse two consumers with one name
		g := &v.Stream.Groups[i]
		if at := slices.IndexFunc(g.Consumers, func(c Consumer) bool { return len(c.Name) == 0 }); at >= 0 {
			g.adoptReleased(at)
		}
	}
	v.Stream.MakePlain()
	return Dump(v), nil
}
