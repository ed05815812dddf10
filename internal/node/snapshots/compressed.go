package snapshots

import (
	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// storedPayload estimates how many bytes the keys and values in a received snapshot file would
// occupy in this node's memory, so that the node can check whether the snapshot fits before loading
// it. info.Payload is their uncompressed size. If in-memory compression is enabled, storedPayload
// reads the file and compresses a sample of the values. The size on the sender cannot be used,
// because the sender may have different compression settings.
func (s *Store) storedPayload(info snapshot.Info) int64 {
	const samples = 1024
	if !s.Memory.Compresses() {
		return info.Payload
	}
	// Sample the entry at every multiple of step bytes, so that an entry's chance of being sampled
	// is proportional to its size. Each sample represents step bytes of the payload. For example,
	// if step is 1000 and a sampled 200-byte entry shrinks by 50 bytes, the estimated saving grows
	// by 1000*50/200 = 250 bytes.
	step := info.Payload/samples + 1
	var offset, saved int64
	sink := snapshot.Each(func(e *store.Entry) error {
		size := int64(len(e.Key) + len(e.Value))
		// Count the multiples of step that fall within this entry. For most entries there are none.
		represented := ((offset+size)/step - offset/step) * step
		offset += size
		if represented > 0 && len(e.Value) <= 2*compression.MaxValueBytes {
			saved += represented * s.savedBy(*e) / size
		}
		return nil
	})
	_, err := snapshot.Load(s.FS, info.Path, func(snapshot.Meta) (snapshot.Sink, error) { return sink, nil })
	if err != nil {
		return info.Payload // the actual load will report the error
	}
	return max(info.Payload-saved, info.Payload/compression.MaxRatio)
}

// savedBy returns the number of bytes that compression saves for one snapshot entry. It measures
// this by loading the entry into a scratch table with the node's compression settings.
func (s *Store) savedBy(e store.Entry) int64 {
	table := store.New(store.Options{Stripes: 1, Memory: s.Memory})
	defer table.Close()
	// A snapshot stores a large collection as several entries, called parts. A later part expects
	// the collection to exist, so load it into the empty table as if it were the first part.
	e.Part = min(e.Part, store.FirstPart)
	if table.Load(&e) != nil {
		return 0
	}
	return table.Stats().Saved
}
