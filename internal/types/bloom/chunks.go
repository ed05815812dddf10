package bloom

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file implements BF.SCANDUMP, which exports a Bloom filter as a sequence of (iterator, chunk)
// pairs, and BF.LOADCHUNK, which imports those pairs. A filter is stored as one byte string (a
// blob) that holds a header and one or more layers. Each layer is a fixed-capacity Bloom filter,
// made of a descriptor with its parameters and a bit array.
//
// The first chunk holds the header and the layer descriptors, and its iterator is 1. The remaining
// chunks hold the bit arrays of all layers, in order. The iterator of such a chunk is 1 plus the
// number of bit array bytes up to the end of the chunk. For example, a filter with bit arrays of 64
// and 128 bytes is exported as three chunks with the iterators 1, 65 and 193.

// maxChunkBytes is the size of the largest chunk that BF.SCANDUMP returns.
const maxChunkBytes = 1 << 20

// bitsFrom returns the range of blob offsets that starts at the byte the iterator points to and
// ends with that layer's bit array. The range is empty if the iterator is out of bounds.
func (f filter) bitsFrom(iterator int64) (from, to int) {
	at := iterator - 1
	for l := range f.layers() {
		if iterator >= 1 && at < int64(l.bytes) {
			return l.start + int(at), l.end()
		}
		at -= int64(l.bytes)
	}
	return 0, 0
}

// doScanDump implements BF.SCANDUMP. The client starts with iterator 0 and passes each returned
// iterator to the next call. A returned iterator of 0 means that the dump is complete.
func doScanDump(c *command.Call) {
	f, ok := open(c)
	if !ok {
		return
	}
	iterator, ok := resp.ParseInt(c.Args[2])
	if !ok {
		c.W.Error(redisError("Second argument must be numeric"))
		return
	}
	var chunk []byte
	switch from, to := f.bitsFrom(iterator); {
	case iterator == 0:
		chunk = f.header().append(nil)
		for l := range f.layers() {
			chunk = l.append(chunk)
		}
		iterator = 1
	case from == to:
		iterator = 0
	default:
		chunk = f.Read(from, min(to, from+maxChunkBytes))
		iterator += int64(len(chunk))
	}
	c.W.Array(2)
	c.W.Int(iterator)
	c.W.Bulk(chunk)
}

// metadata holds a filter's header and layer descriptors, without the bit arrays.
type metadata struct {
	header
	descriptors []descriptor
}

// valid reports whether the metadata, which comes from a client and is untrusted, describes a
// filter that commands can safely use.
func (o *metadata) valid() bool {
	var items uint64
	for _, d := range o.descriptors {
		if !d.valid() {
			return false
		}
		items += d.items
	}
	optionsOK := o.options&^allOptions == 0 && o.options&optionHash64 != 0
	expansionOK := o.expansion <= maxExpansion && (o.expansion > 0 || !o.scales())
	layersOK := o.layers > 0 && o.layers <= maxLayers
	return optionsOK && expansionOK && layersOK && items == o.items
}

// size returns the size of the filter, computed in the same way as summary.size. The metadata must
// be valid.
func (o *metadata) size() int64 {
	size := int64(filterOverhead)
	for _, d := range o.descriptors {
		size += d.size()
	}
	return size
}

// decodeFirstChunk decodes the metadata in the first chunk of a dump. It returns an error if the
// metadata is invalid or the filter would be larger than maxBytes.
func decodeFirstChunk(chunk []byte, maxBytes int64) (o metadata, err *resp.Error) {
	if len(chunk) < headerBytes {
		return o, errBadData
	}
	o.header = decodeHeader(chunk)
	if o.layers > maxLayers || len(chunk) != headerBytes+int(o.layers)*descriptorBytes {
		return o, errBadData
	}
	for b := range slices.Chunk(chunk[headerBytes:], descriptorBytes) {
		o.descriptors = append(o.descriptors, decodeDescriptor(b))
	}
	switch {
	case !o.valid():
		return o, errBadData
	case o.size() > maxBytes:
		return o, errTooLarge
	}
	return o, nil
}

// doLoadChunk implements BF.LOADCHUNK. The first chunk creates the filter with all bits cleared,
// and each later chunk overwrites part of one layer's bit array.
func doLoadChunk(c *command.Call) {
	iterator, ok := resp.ParseInt(c.Args[2])
	if !ok {
		c.W.Errf("Second argument must be numeric")
		return
	}
	chunk := c.Args[3]
	if iterator == 1 && c.Peek(c.Args[1]) == nil {
		loadFirstChunk(c, chunk)
		return
	}
	f, ok := open(c)
	if !ok {
		return
	}
	if iterator <= 0 || iterator < int64(len(chunk)) {
		c.W.Error(errBadData)
		return
	}
	// The iterator points just past the end of the chunk.
	start := iterator - int64(len(chunk))
	switch from, to := f.bitsFrom(start); {
	case from == to:
		c.W.Errf("invalid offset - no link found")
	case len(chunk) > to-from:
		c.W.Errf("invalid chunk - Too big for current filter")
	default:
		// The chunk overwrites existing bits, so the filter does not grow.
		c.EditBlob(c.Args[1], 0, len(chunk)).Write(from, chunk)
		c.W.OK()
	}
}

func loadFirstChunk(c *command.Call, chunk []byte) {
	o, err := decodeFirstChunk(chunk, c.MaxValue)
	if !c.ReplyIfError(err) && c.MayGrow(int(o.size())) {
		create(c, o.header, o.descriptors)
		c.W.OK()
	}
}

// loadChunkGrowth returns bounds on the number of bytes that BF.LOADCHUNK would add. Only a first
// chunk adds any, because it allocates the whole filter.
func loadChunkGrowth(s *command.Sizes, args [][]byte) (minBytes, maxBytes int64) {
	if string(args[2]) != "1" || s.ValueBytes(args[1]) > 0 {
		return 0, 0
	}
	o, err := decodeFirstChunk(args[3], s.MaxValue)
	if err != nil {
		return 0, 0
	}
	return o.size(), o.size()
}
