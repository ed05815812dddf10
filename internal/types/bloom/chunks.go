package bloom

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// BF.SCANDUMP returns a filter in chunks, each with an iterator, and BF.LOADCHUNK takes these pairs.
// The first chunk has the header and the descriptors, and the iterator 1. The others have the bits of
// all layers in order. Their iterator is 1 plus the number of such bytes up to the chunk's end.

// maxChunkBytes is the size of the largest chunk that BF.SCANDUMP returns.
const maxChunkBytes = 1 << 20

// bitsFrom returns the bits of one layer, from the byte that an iterator points to; nil if there is none.
func (f filter) bitsFrom(iterator int64) []byte {
	if iterator < 1 {
		return nil
	}
	at := iterator - 1
	for l := range f.layers() {
		if at < int64(len(l.bits())) {
			return l.bits()[at:]
		}
		at -= int64(len(l.bits()))
	}
	return nil
}

func doScanDump(c *command.Call) {
	f := open(c)
	if f == nil {
		return
	}
	iterator, ok := resp.ParseInt(c.Args[2])
	if !ok {
		c.W.Error(redisError("Second argument must be numeric"))
		return
	}
	chunk := f.bitsFrom(iterator)
	switch {
	case iterator == 0:
		chunk = slices.Clone(f[:headerBytes])
		for l := range f.layers() {
			chunk = append(chunk, l[:descriptorBytes]...)
		}
		iterator = 1
	case chunk == nil:
		iterator = 0
	default:
		chunk = chunk[:min(len(chunk), maxChunkBytes)]
		iterator += int64(len(chunk))
	}
	c.W.Array(2)
	c.W.Int(iterator)
	c.W.Bulk(chunk)
}

// outline is a filter without its bits.
type outline struct {
	header
	descriptors []descriptor
}

// valid reports whether commands can safely use a filter that a client has described.
func (o *outline) valid() bool {
	var items uint64
	for i := range o.descriptors {
		if !o.descriptors[i].valid() {
			return false
		}
		items += o.descriptors[i].items
	}
	known := o.options&^allOptions == 0 && o.options&optionHash64 != 0
	expands := o.expansion <= maxExpansion && (o.expansion > 0 || !o.scales())
	return known && expands && o.layers > 0 && o.layers <= maxLayers && items == o.items
}

// size is filter.size for a valid outline.
func (o *outline) size() int64 {
	size := int64(filterOverhead)
	for i := range o.descriptors {
		size += o.descriptors[i].size()
	}
	return size
}

// decodeFirstChunk returns the outline in the first chunk, if it is valid and not above maxBytes.
func decodeFirstChunk(chunk []byte, maxBytes int64) (o outline, err *resp.Error) {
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

func doLoadChunk(c *command.Call) {
	iterator, ok := resp.ParseInt(c.Args[2])
	if !ok {
		c.W.Errorf("ERR", "Second argument must be numeric")
		return
	}
	chunk := c.Args[3]
	if iterator == 1 && c.Entry(c.Args[1]) == nil {
		loadFirstChunk(c, chunk)
		return
	}
	f := open(c)
	if f == nil {
		return
	}
	if iterator <= 0 || iterator < int64(len(chunk)) {
		c.W.Error(errBadData)
		return
	}
	start := iterator - int64(len(chunk))
	switch bits := f.bitsFrom(start); {
	case bits == nil:
		c.W.Errorf("ERR", "invalid offset - no link found")
	case len(chunk) > len(bits):
		c.W.Errorf("ERR", "invalid chunk - Too big for current filter")
	default:
		f = c.EditBlob(c.Args[1], 0)
		copy(f.bitsFrom(start), chunk)
		c.W.OK()
	}
}

func loadFirstChunk(c *command.Call, chunk []byte) {
	o, err := decodeFirstChunk(chunk, c.MaxValue)
	if c.ReplyIfError(err) {
		return
	}
	if c.MayGrow(int(o.size())) {
		create(c, o.header, o.descriptors)
		c.W.OK()
	}
}

func loadChunkGrowth(s *command.Sizes, args [][]byte) (least, most int64) {
	if string(args[2]) != "1" || s.ValueBytes(args[1]) > 0 {
		return 0, 0
	}
	o, err := decodeFirstChunk(args[3], s.MaxValue)
	if err != nil {
		return 0, 0
	}
	return o.size(), o.size()
}
