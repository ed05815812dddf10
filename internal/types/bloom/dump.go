package bloom

import (
	"errors"
	"math"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file converts Bloom filters to and from Redis's serialization format, for DUMP and RESTORE.
// A filter consists of layers, each of which is a fixed-capacity Bloom filter. VegaDB stores it as
// one byte string (a blob): a header, followed by each layer's descriptor (its parameters) and bit
// array.

// formatVersion is the supported version of Redis's serialization format. Redis stores a filter as
// a module value that consists of the following items:
//
//	items, layers, options, expansion
//	for each layer: capacity, error rate, hashes, bits per item, bits, log2, the bits, items
const formatVersion = 4

var errBadValue = errors.New("the Bloom filter is damaged")

// dump converts a stored filter to Redis's format, for DUMP and for exported snapshot files.
func dump(e *store.Entry) rdb.Value {
	f := filter{e.Blob()}
	h := f.header()
	items := []rdb.Item{
		rdb.Unsigned(h.items), rdb.Unsigned(uint64(h.layers)),
		rdb.Unsigned(uint64(h.options)), rdb.Unsigned(uint64(h.expansion)),
	}
	for d := range f.layers() {
		items = append(items,
			rdb.Unsigned(d.capacity), rdb.Double(d.errorRate),
			rdb.Unsigned(uint64(d.hashes)), rdb.Double(d.bitsPerItem),
			rdb.Unsigned(d.bits), rdb.Unsigned(uint64(d.log2)),
			rdb.Item{Kind: rdb.ItemText, Text: f.Read(d.start, d.end())}, rdb.Unsigned(d.items),
		)
	}
	module := &rdb.ModuleValue{Name: typeName, Version: formatVersion, Items: items}
	return rdb.Value{Type: rdb.Module, Module: module}
}

// restore converts a value in Redis's format to the blob that stores the filter. The value is
// untrusted, so restore validates it and returns errBadValue if it is malformed.
func restore(v *rdb.Value) ([]byte, error) {
	if v.Module.Version != formatVersion {
		return nil, v.Module.Unsupported()
	}
	r := itemReader{items: v.Module.Items}
	o := metadata{header: header{
		items:     r.unsigned(math.MaxUint64),
		layers:    uint32(r.unsigned(maxLayers)),
		options:   uint32(r.unsigned(allOptions)),
		expansion: uint32(r.unsigned(maxExpansion)),
	}}
	blob := o.header.append(make([]byte, 0, v.Module.Bytes()))
	for range o.layers {
		d := descriptor{
			capacity:    r.unsigned(maxCount),
			errorRate:   r.double(),
			hashes:      uint32(r.unsigned(maxHashes)),
			bitsPerItem: r.double(),
			bits:        r.unsigned(math.MaxUint64),
			log2:        uint8(r.unsigned(math.MaxUint8)),
		}
		bits := r.next(rdb.ItemText).Text
		d.bytes = uint64(len(bits))
		d.items = r.unsigned(maxCount)
		o.descriptors = append(o.descriptors, d)
		blob = append(d.append(blob), bits...)
	}
	if r.bad || len(r.items) > 0 || !o.valid() {
		return nil, errBadValue
	}
	return blob, nil
}

// itemReader reads the items of a module value in order. It sets bad if an item is missing, has the
// wrong kind or is out of range, so callers need to check for errors only once, at the end.
type itemReader struct {
	items []rdb.Item
	bad   bool
}

func (r *itemReader) next(kind rdb.ItemKind) rdb.Item {
	if len(r.items) == 0 || r.items[0].Kind != kind {
		r.bad = true
		return rdb.Item{}
	}
	item := r.items[0]
	r.items = r.items[1:]
	return item
}

// unsigned reads an unsigned integer, which must not exceed limit.
func (r *itemReader) unsigned(limit uint64) uint64 {
	n := r.next(rdb.ItemUnsigned).Number
	if n > limit {
		r.bad = true
		return 0
	}
	return n
}

func (r *itemReader) double() float64 { return math.Float64frombits(r.next(rdb.ItemDouble).Number) }
