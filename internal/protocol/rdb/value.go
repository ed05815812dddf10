package rdb

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"slices"
	"strconv"
)

// Type is the data type of a Value.
type Type uint8

// The data types.
const (
	String Type = iota
	List
	Set
	Sorted
	Hash
	StreamType
	Module
)

// A Value is a decoded Redis value of any type. Type determines which of the other fields is used.
type Value struct {
	Type     Type
	Text     []byte    // for a string
	Elements []Element // for a list, set, sorted set or hash
	Stream   *Stream
	Module   *ModuleValue

	// Source, if set, is encoded instead of Elements, so that the collection does not have to be in
	// memory. It is iterated twice.
	Source iter.Seq[Element]
}

// TypeName returns the name of the value's type, as reported by the TYPE command.
func (v *Value) TypeName() string {
	if v.Type == Module {
		return v.Module.Name
	}
	return [...]string{
		String: "string", List: "list", Set: "set", Sorted: "zset", Hash: "hash", StreamType: "stream",
	}[v.Type]
}

// IsEmpty reports whether v is a list, set, sorted set or hash without elements. No key can have
// such a value, but some old servers left them in their snapshots.
func (v *Value) IsEmpty() bool {
	isCollection := v.Type == List || v.Type == Set || v.Type == Sorted || v.Type == Hash
	return isCollection && len(v.Elements) == 0 && v.Source == nil
}

// Element is an element of a collection.
type Element struct {
	Key      []byte // the field of a hash, or the member of a set or sorted set
	Value    []byte // the value of a hash field, or the element of a list
	Score    float64
	ExpireAt int64 // a hash field's expiry in Unix milliseconds, or 0 for none
}

// Soonest returns the earliest expiry time among the key and its hash fields. at is the key's own
// expiry time. For both at and the result, 0 means no expiry.
func (v *Value) Soonest(at int64) int64 {
	if v.Type == Hash {
		for i := range v.Elements {
			if e := v.Elements[i].ExpireAt; e != 0 && (at == 0 || e < at) {
				at = e
			}
		}
	}
	return at
}

// Type codes used in the file format. Most data types have several encodings. In these names, Zip
// stands for a ziplist, Pack for a listpack, Ints for an intset (see packed.go), Quick for a list
// of ziplists or listpacks, and Time or Times for a hash with expiring fields.
const (
	codeString     = 0
	codeList       = 1
	codeSet        = 2
	codeSortedText = 3 // scores as text
	codeHash       = 4
	codeSorted     = 5
	codeModule     = 7
	codeHashZipmap = 9 // before Redis 2.6
	codeListZip    = 10
	codeSetInts    = 11
	codeSortedZip  = 12
	codeHashZip    = 13
	codeListQuick  = 14
	codeStream     = 15
	codeHashPack   = 16
	codeSortedPack = 17
	codeListQuick2 = 18
	codeStream2    = 19
	codeSetPack    = 20
	codeStream3    = 21
	// codeHashValkey is Valkey's hash with expiring fields. Prereleases of Redis 7.4 used the same
	// code for a different encoding.
	codeHashValkey   = 22
	codeHashTimes    = 24
	codeHashPackTime = 25
	codeStream4      = 26 // Redis 8.6
	codeStream5      = 27 // Redis 8.8
	codeArray        = 28 // Redis 8.8

	codeFirstCompactHash = 29 // Redis 8.10
	codeLastCompactHash  = 32
)

// ErrBadValue is returned for a value that is malformed or that contradicts itself, for example
// because it has more elements than its header says.
var ErrBadValue = errors.New("the value is corrupt")

var errShort = fmt.Errorf("%w: it ends too early", ErrBadValue)

// UnsupportedError is returned for a value type or record type that VegaDB cannot read.
type UnsupportedError struct {
	Code uint8
	// For a module value, Module is the type name and Version is the encoding version.
	Module  string
	Version int

	// Only a Reader sets these fields, because the meaning of a code depends on the file's
	// signature.
	valkey, compactHash bool
}

func (e UnsupportedError) Error() string {
	switch {
	case slices.Contains(knownModules, e.Module):
		return fmt.Sprintf("the value has version %d of the format of %s, which VegaDB cannot read: "+
			"if it is an old one, let Redis 8.8 load the data and save it again", e.Version, e.Module)
	case e.Code == codeModule:
		return "the value belongs to a module that VegaDB does not have: its type is " + e.Module
	case e.compactHash:
		return "the snapshot has compact hashes (hash templates) of Redis 8.10, which VegaDB cannot read: " +
			"in Redis, set hash-min-template-entries and hash-rdb-load-min-template-entries to 0, " +
			"stop using HIMPORT, rewrite each hash whose OBJECT ENCODING starts with template " +
			"(HGETALL, DEL, HSET, and its expiry), and save again"
	case e.Code == opNoEvict && !e.valkey:
		return "the snapshot has keys that BLESS protects from eviction, which VegaDB does not support: " +
			"in Redis, find them with BLESS SCAN 0 NO-EVICT, run BLESS CLEAR key NO-EVICT, and save again"
	case e.Code == codeArray && !e.valkey:
		return "the value is an array of Redis 8.8, a type that VegaDB does not have"
	case e.Code < firstOpcode:
		// Older servers lack these types too, so it does not help to move the data through them.
		return fmt.Sprintf("record type %d (%#x) is unknown to this version: on the old server, delete the "+
			"key or rewrite it as an ordinary string, list, set, sorted set or hash, and save again", e.Code, e.Code)
	case e.valkey:
		return fmt.Sprintf("record type %d (%#x) of Valkey is unknown to this version: use a newer VegaDB, "+
			"or copy the keys into Valkey 9.1 and save them there", e.Code, e.Code)
	}
	return fmt.Sprintf("record type %d (%#x) is unknown to this version: use a newer VegaDB, "+
		"or copy the keys into Redis 8.8 and save them there", e.Code, e.Code)
}

// Skippable reports whether a Reader can skip the value and continue with the next key.
func (e UnsupportedError) Skippable() bool {
	return e.Code == codeModule || (e.Code == codeArray && !e.valkey)
}

// valueTo decodes a value with the given type code into v, reusing the capacity of v.Elements.
func (d *decoder) valueTo(v *Value, code uint8) error {
	switch code {
	case codeString:
		v.Text = d.text()
	case codeList, codeListZip, codeListQuick, codeListQuick2:
		v.Type = List
		d.list(v, code)
	case codeSet, codeSetInts, codeSetPack:
		v.Type = Set
		d.set(v, code)
	case codeSorted, codeSortedText, codeSortedZip, codeSortedPack:
		v.Type = Sorted
		d.sorted(v, code)
	case codeHash, codeHashZipmap, codeHashZip, codeHashPack, codeHashValkey, codeHashTimes, codeHashPackTime:
		v.Type = Hash
		d.hash(v, code)
	case codeStream, codeStream2, codeStream3, codeStream4, codeStream5:
		v.Type = StreamType
		v.Stream = d.stream(code)
	case codeModule:
		v.Type = Module
		v.Module = d.module()
	default:
		return UnsupportedError{Code: code}
	}
	return d.err
}

// count reads an element count and preallocates v.Elements. The preallocation is capped, so that a
// corrupt count cannot cause a large allocation.
func (d *decoder) count(v *Value) uint64 {
	const maxPrealloc = 1 << 16
	n := d.length()
	v.Elements = slices.Grow(v.Elements, int(min(n, uint64(len(d.b)), maxPrealloc)))
	return n
}

func (d *decoder) list(v *Value, code uint8) {
	add := func(parts [][]byte) {
		v.Elements = slices.Grow(v.Elements, len(parts))
		for _, p := range parts {
			v.Elements = append(v.Elements, Element{Value: p})
		}
	}
	if code == codeListZip {
		add(d.zipped(d.text()))
		return
	}
	// Each node of codeListQuick2 has a kind. A plain node holds one element instead of a listpack.
	const plainNode, packedNode = 1, 2
	for range d.items {
		kind := uint64(plainNode)
		if code == codeListQuick2 {
			kind = d.length()
		}
		switch {
		case code == codeListQuick:
			add(d.zipped(d.text()))
		case kind == plainNode:
			add([][]byte{d.text()})
		default:
			d.verify(kind == packedNode)
			add(d.packed(d.text()))
		}
	}
}

func (d *decoder) set(v *Value, code uint8) {
	var members [][]byte
	switch code {
	case codeSetInts:
		members = d.integers(d.text())
	case codeSetPack:
		members = d.packed(d.text())
	default:
		for n := d.count(v); n > 0 && d.err == nil; n-- {
			v.Elements = append(v.Elements, Element{Key: d.text()})
		}
	}
	for _, m := range members {
		v.Elements = append(v.Elements, Element{Key: m})
	}
}

func (d *decoder) sorted(v *Value, code uint8) {
	add := func(member []byte, score float64) {
		d.require(!math.IsNaN(score))
		v.Elements = append(v.Elements, Element{Key: member, Score: score})
	}
	if code == codeSorted || code == codeSortedText {
		for n := d.count(v); n > 0 && d.err == nil; n-- {
			member := d.text()
			if code == codeSorted {
				add(member, math.Float64frombits(d.u64()))
			} else {
				add(member, d.scoreText())
			}
		}
		return
	}
	for parts := d.tuples(code == codeSortedPack, 2); len(parts) > 0; parts = parts[2:] {
		score, err := strconv.ParseFloat(string(parts[1]), 64)
		d.require(err == nil)
		add(parts[0], score)
	}
}

// scoreText reads a score in the Redis 2 encoding: a length byte followed by text. Three length
// values stand for NaN and the infinities.
func (d *decoder) scoreText() float64 {
	switch n := d.u8(); n {
	case 253:
		return math.NaN()
	case 254:
		return math.Inf(1)
	case 255:
		return math.Inf(-1)
	default:
		score, err := strconv.ParseFloat(string(d.take(uint64(n))), 64)
		d.require(err == nil)
		return score
	}
}

func (d *decoder) hash(v *Value, code uint8) {
	add := func(field, value []byte, at int64) {
		v.Elements = append(v.Elements, Element{Key: field, Value: value, ExpireAt: at})
	}
	var minExpiry int64
	if code == codeHashTimes || code == codeHashPackTime {
		minExpiry = int64(d.u64())
	}
	switch code {
	case codeHashZipmap:
		for parts := d.zipmap(d.text()); len(parts) > 0; parts = parts[2:] {
			add(parts[0], parts[1], 0)
		}
		return
	case codeHashZip, codeHashPack:
		for parts := d.tuples(code == codeHashPack, 2); len(parts) > 0; parts = parts[2:] {
			add(parts[0], parts[1], 0)
		}
		return
	case codeHashPackTime:
		for parts := d.tuples(true, 3); len(parts) > 0; parts = parts[3:] {
			at, err := strconv.ParseInt(string(parts[2]), 10, 64)
			d.require(err == nil && at >= 0)
			add(parts[0], parts[1], at)
		}
		return
	}
	for n := d.count(v); n > 0 && d.err == nil; n-- {
		var at int64
		if code == codeHashTimes {
			// The expiry time is stored as its offset from the earliest one plus 1, and 0 means no
			// expiry.
			if after := d.length(); after > 0 {
				at = minExpiry + int64(after) - 1
				d.verify(at >= 0 && at >= minExpiry)
			}
		}
		field := d.text()
		value := d.text()
		if code == codeHashValkey {
			at = int64(d.u64())
			d.verify(at >= -1)
			at = max(at, 0) // -1 means no expiry
		}
		add(field, value, at)
	}
}

// tuples reads a listpack (if packed is set) or a ziplist in which each collection element takes up
// size consecutive entries.
func (d *decoder) tuples(packed bool, size int) (parts [][]byte) {
	if packed {
		parts = d.packed(d.text())
	} else {
		parts = d.zipped(d.text())
	}
	if len(parts)%size != 0 {
		d.fail(ErrBadValue)
		return nil
	}
	return parts
}

func (v *Value) encode(e *encoder) {
	switch {
	case v.Type == String:
		e.begin(codeString)
		e.text(v.Text)
	case v.Type == StreamType:
		v.Stream.encode(e)
	case v.Type == Module:
		v.Module.encode(e)
	case v.Source != nil:
		e.collection(v.Type, v.Source)
	default:
		e.collection(v.Type, slices.Values(v.Elements))
	}
}

// collection encodes a list, set, sorted set or hash.
func (e *encoder) collection(t Type, elements iter.Seq[Element]) {
	var count uint64
	var minExpiry int64 // earliest expiry time of any field
	for element := range elements {
		count++
		if at := e.expiry(element.ExpireAt); t == Hash && at != 0 && (minExpiry == 0 || at < minExpiry) {
			minExpiry = at
		}
	}
	if minExpiry != 0 {
		e.begin(codeHashTimes)
		e.buf = le.AppendUint64(e.buf, uint64(minExpiry))
	} else {
		e.begin([...]uint8{List: codeList, Set: codeSet, Sorted: codeSorted, Hash: codeHash}[t])
	}
	e.buf = appendLength(e.buf, count)
	for element := range elements {
		if minExpiry != 0 {
			var after uint64
			if element.ExpireAt != 0 {
				after = uint64(e.expiry(element.ExpireAt)-minExpiry) + 1
			}
			e.buf = appendLength(e.buf, after)
		}
		if t != List {
			e.text(element.Key)
		}
		switch t {
		case Sorted:
			e.buf = le.AppendUint64(e.buf, math.Float64bits(element.Score))
		case List, Hash:
			e.text(element.Value)
		}
	}
}

// appendForValkey is like append, but encodes a hash with expiring fields in Valkey 9's format.
func (v *Value) appendForValkey(dst []byte) []byte {
	dst = appendLength(append(dst, codeHashValkey), uint64(len(v.Elements)))
	for i := range v.Elements {
		e := &v.Elements[i]
		at := cmp.Or(e.ExpireAt, -1) // -1 means no expiry
		dst = le.AppendUint64(appendText(appendText(dst, e.Key), e.Value), uint64(at))
	}
	return dst
}
