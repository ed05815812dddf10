package snapshot

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// LargeFilter decides whether a large entry should be read into memory. An entry is one key and its
// value, and it is large if it does not fit in one block of the snapshot file (MaxBlockBytes, or 1
// MiB). Such an entry is split into pieces, one per block, which the reader normally reassembles in
// a buffer of the entry's full size.
//
// e.Value is not set, and valueBytes is its length. Returning an error aborts the load.
type LargeFilter func(e *store.Entry, valueBytes int64) (wanted bool, err error)

// LoadFiltered is like LoadFile, but it skips the large entries that filter rejects. Their blocks
// are still verified, and the Sink still receives all other entries. A caller that retains only a
// few entries can therefore process any file in a few MiB of memory.
func LoadFiltered(f File, filter LargeFilter, open func(Meta) (Sink, error)) (Meta, error) {
	r, err := newReader(f, f.Name())
	if err != nil {
		return Meta{}, err
	}
	defer r.Close()
	r.filter = filter
	return r.load(context.Background(), open, nil, 0)
}

// skipPiece reports whether a block is a piece of a large entry that r.filter rejected. It consults
// the filter on the entry's first piece, which contains the key, and then counts down r.bytesToSkip
// over the remaining pieces.
func (r *fileReader) skipPiece(bh blockHeader, body []byte) (skipped bool, err error) {
	if bh.kind == kindFirst && r.filter != nil {
		// The prefix precedes the key, and holds the key and value lengths and the entry's
		// metadata.
		var p prefix
		if decodePrefix(body, r.h.Index, &p) != nil || p.klen > uint64(len(body)-p.size) {
			return false, nil // the caller reports the error
		}
		e := store.Entry{Key: body[p.size:][:p.klen], ExpireAt: p.expireAt, Kind: p.kind, Part: p.part()}
		keep, err := r.filter(&e, int64(p.vlen))
		if keep || err != nil {
			return false, err
		}
		// Count the skipped entry too, because the reader finally compares its count with the total
		// in the file's footer.
		r.count(&e)
		r.bytesToSkip = p.entryLen()
	}
	skipped = r.bytesToSkip > 0
	r.bytesToSkip -= min(uint64(len(body)), r.bytesToSkip)
	return skipped, nil
}
