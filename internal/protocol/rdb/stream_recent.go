package rdb

import (
	"math"
	"slices"
)

// This file handles the stream state that was added in Redis 8.6 (idempotent producers, see XADD
// IDMP) and Redis 8.8 (pending entries that XNACK has released from their consumer). Dump uses the
// newer formats only for streams that have such state, so that older servers can read all other
// streams.

// Producers records a stream's recent XADD requests that used IDMP, so that retries can be
// recognized.
type Producers struct {
	Seconds           uint64 // how long a request is retained
	MaxRequests       uint64 // requests retained per producer
	List              []Producer
	Added, Duplicates uint64 // total requests executed, and retries recognized
}

// Producer holds one producer's recent requests, oldest first.
type Producer struct {
	Name     []byte
	Requests []Request
}

// Request holds the idempotency key of an XADD and the ID of the entry that it added.
type Request struct {
	Key   []byte
	Entry StreamID
}

// These are Redis's defaults and upper limits for Producers.Seconds and Producers.MaxRequests.
const (
	DefaultSeconds, MaxSeconds   = 100, 86400
	DefaultRequests, MaxRequests = 100, 10000
)

// NewProducers returns the producer state of a new stream.
func NewProducers() *Producers {
	return &Producers{Seconds: DefaultSeconds, MaxRequests: DefaultRequests}
}

// Unused reports whether p is nil or equal to the state of a new stream.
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

// UsesRelease reports whether the group has any state that only XNACK creates: a released entry, or
// the delivery count that its FATAL option sets.
func (g *Group) UsesRelease() bool {
	return len(g.Released) > 0 || slices.ContainsFunc(g.Pending, func(p Pending) bool { return p.Count == math.MaxInt64 })
}

// code returns the type code of the oldest format that can represent the whole stream.
func (s *Stream) code() uint8 {
	switch {
	case s.fixedCode != 0:
		return s.fixedCode
	case slices.ContainsFunc(s.Groups, func(g Group) bool { return g.UsesRelease() }):
		return codeStream5
	case !s.Producers.Unused():
		return codeStream4
	}
	return codeStream2
}

// HasRecentStream reports whether a DUMP payload contains a stream in a format introduced by Redis
// 8.6 or later.
func HasRecentStream(payload []byte) bool {
	return len(payload) > 0 && (payload[0] == codeStream4 || payload[0] == codeStream5)
}

// MakePlain removes the state that servers older than Redis 8.6 do not support. Released entries
// are assigned to a new consumer with an empty name, from which other consumers can claim them.
func (s *Stream) MakePlain() {
	s.Producers = nil
	s.fixedCode = codeStream2
	for i := range s.Groups {
		if g := &s.Groups[i]; len(g.Released) > 0 {
			g.Consumers = append(g.Consumers, Consumer{Active: -1})
			g.adoptReleased(len(g.Consumers) - 1)
		}
	}
}

// adoptReleased assigns all released entries to the consumer with the given index.
func (g *Group) adoptReleased(consumer int) {
	g.Released = nil
	for i := range g.Pending {
		if p := &g.Pending[i]; p.Consumer == NoConsumer {
			p.Consumer = consumer
		}
	}
}

// WithPlainStream applies Stream.MakePlain to a DUMP payload. Payloads of other types are returned
// unchanged.
func WithPlainStream(payload []byte) ([]byte, error) {
	if !HasRecentStream(payload) {
		return payload, nil
	}
	v, err := Restore(payload)
	if err != nil {
		return nil, err
	}
	// If a consumer with an empty name already exists, reuse it, because servers reject duplicate
	// consumer names.
	for i := range v.Stream.Groups {
		g := &v.Stream.Groups[i]
		if at := slices.IndexFunc(g.Consumers, func(c Consumer) bool { return len(c.Name) == 0 }); at >= 0 {
			g.adoptReleased(at)
		}
	}
	v.Stream.MakePlain()
	return Dump(v), nil
}
