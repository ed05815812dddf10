package store

import (
	"bytes"
	"encoding/binary"
	"testing"
	"time"
)

// benchCollection is a collection for benchmarks. Every operation on it is wrapped in Open and
// Close, as it would be in a command.
type benchCollection struct {
	table *Table
	s     *Stripe
	h     uint64
	kind  uint8
	c     Collection
	key   [20]byte
}

var benchKey = []byte("collection")

const benchElements = 1_000_000

func newBenchCollection(kind uint8) *benchCollection {
	b := &benchCollection{table: New(Options{Stripes: 1}), kind: kind}
	b.h = b.table.Hash(benchKey)
	b.s = b.table.Stripe(b.h)
	return b
}

// do opens the collection, calls fn and closes it.
func (b *benchCollection) do(fn func(c *Collection)) {
	b.s.Lock()
	b.c.Open(b.s, b.h, benchKey, b.kind, true)
	fn(&b.c)
	b.c.Close(Meta{Version: 1})
	b.s.Unlock()
}

// name returns the key of element i, which is 20 bytes long in a sorted set and 16 bytes long
// otherwise.
func (b *benchCollection) name(i int) []byte {
	binary.BigEndian.PutUint64(b.key[:], uint64(i)*0x9e3779b97f4a7c15)
	binary.BigEndian.PutUint64(b.key[8:], uint64(i))
	if b.kind == KindSorted {
		return b.key[:]
	}
	return b.key[:16]
}

// put adds or updates element i. In a sorted set, a different round gives the element a different
// score. In a list, put always appends.
func (b *benchCollection) put(i, round int) {
	b.do(func(c *Collection) {
		switch b.kind {
		case KindSorted:
			c.SetScore(b.name(i), float64((i+round)*7919%benchElements))
		case KindList:
			c.Insert(c.Len(), b.name(i))
		case KindHash:
			c.Set(b.name(i), benchValue)
		default:
			c.Set(b.name(i), nil)
		}
	})
}

var benchValue = make([]byte, 32)

// BenchmarkCollection measures adding elements ("new") to each kind of collection, and then
// updating ("again"), looking up ("get") and iterating over ("walk") a million of them. Multiplying
// an index by the prime 7919 visits the elements in a scattered order.
func BenchmarkCollection(b *testing.B) {
	for name, kind := range map[string]uint8{"hash": KindHash, "set": KindSet, "sorted": KindSorted, "list": KindList} {
		b.Run(name+"/new", func(b *testing.B) {
			x := newBenchCollection(kind)
			defer x.table.Close()
			b.ReportAllocs()
			for i := range b.N {
				x.put(i, 0)
			}
			b.ReportMetric(float64(x.table.nodes.bytes)/float64(b.N), "B/element")
		})
		x := newBenchCollection(kind)
		for i := range benchElements {
			x.put(i, 0)
		}
		b.Run(name+"/again", func(b *testing.B) {
			for i := range b.N {
				if kind != KindList {
					x.put(i*7919%benchElements, 1)
				} else {
					x.do(func(c *Collection) { c.Replace(i*7919%benchElements, x.name(i)) })
				}
			}
		})
		b.Run(name+"/get", func(b *testing.B) {
			for i := range b.N {
				x.do(func(c *Collection) {
					if at := i * 7919 % benchElements; kind == KindList {
						c.At(at)
					} else if _, ok := c.Get(x.name(at)); !ok {
						b.Fatalf("Get did not find element %d", at)
					}
				})
			}
		})
		b.Run(name+"/walk", func(b *testing.B) {
			x.do(func(c *Collection) {
				for i := range b.N {
					c.At(i % benchElements)
				}
			})
		})
		x.table.Close()
	}
}

// BenchmarkSorted measures sorted set operations for each way of storing members: packed, in both
// trees ("short"), and with stubs ("long"; see stub.go). "tied" is the worst case for stubs, in
// which all members have the same score and a long common prefix.
func BenchmarkSorted(b *testing.B) {
	for _, shape := range []struct {
		name string
		// Each set has the given number of members. A member is bytes long and starts with prefix
		// bytes that all members share. score is the number of distinct scores.
		members, prefix, bytes, score int
	}{
		{"packed", 100, 0, 10, 1 << 30},
		{"short", 100_000, 0, 20, 1 << 30},
		{"long", 100_000, 0, 400, 1 << 30},
		{"tied", 100_000, 380, 400, 1},
	} {
		text := make([]byte, shape.bytes)
		element := func(i int) Element {
			mixed := uint64(i) * 0x9e3779b97f4a7c15
			binary.BigEndian.PutUint64(text[shape.prefix:], mixed)
			return Element{Key: text, Score: float64(mixed >> 32 % uint64(shape.score))}
		}
		elements := make([]Element, shape.members)
		for i := range elements {
			elements[i] = element(i)
			elements[i].Key = bytes.Clone(text)
		}
		x := newBenchCollection(KindSorted)
		x.c.PackLargerSortedSets = true
		fill := func(c *Collection) { c.Fill(len(elements), func(i int) Element { return elements[i] }) }
		each := func(fn func(c *Collection, e Element)) func() {
			return func() {
				for i := range shape.members {
					x.do(func(c *Collection) { fn(c, element(i)) })
				}
			}
		}
		steps := []struct {
			name string
			run  func()
		}{
			{"add", each(func(c *Collection, e Element) { c.SetScore(e.Key, e.Score) })},
			{"get", each(func(c *Collection, e Element) { c.Get(e.Key) })},
			{"scan", func() {
				x.do(func(c *Collection) {
					for range c.ByHash(0) {
					}
				})
			}},
			{"delete", each(func(c *Collection, e Element) { c.Delete(e.Key) })},
			{"fill", func() { x.do(fill) }},
			{"pop", each(func(c *Collection, _ Element) { c.Cut(0, 1) })},
		}
		b.Run(shape.name, func(b *testing.B) {
			b.ReportAllocs()
			elapsed := make([]time.Duration, len(steps))
			for b.Loop() {
				for i, step := range steps {
					start := time.Now()
					step.run()
					elapsed[i] += time.Since(start)
				}
			}
			for i, step := range steps {
				b.ReportMetric(float64(elapsed[i])/float64(b.N*shape.members), "ns/"+step.name)
			}
		})
		x.table.Close()
	}
}
