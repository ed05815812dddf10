package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A standaloneSource copies keys from the tables of a standalone node. Its jobs can use all
// partitions.
type standaloneSource struct{ localSource }

// overMemoryLimit implements source.
func (s *standaloneSource) overMemoryLimit(command.KeyList) bool {
	return s.runner.Limiter.ShouldReject()
}

// fetch implements copySource.
func (s *standaloneSource) fetch(k *usedKey, key []byte) error { return s.copyValue(k, key) }

// These are the size limits for collections that are written to the log in full. Other clients are
// blocked while the partition builds such a collection, which takes about 0.2 µs per element.
// Larger collections are written to a file instead. The limits are higher for a computed result
// (SUNIONSTORE) than for a copy (RENAME), because the client that computed a result must wait until
// the file has been written.
const (
	copyElements, copyBytes     = 2048, 256 << 10
	resultElements, resultBytes = 32 << 10, 1 << 20
)

// newValueEntry implements copySource. It keeps a large collection out of the log by storing it in
// a file; see package sideload.
func (s *standaloneSource) newValueEntry(key []byte, e *store.Entry) ([]byte, error) {
	if !e.Exceeds(copyElements, copyBytes) {
		return s.copySet.newValueEntry(key, e)
	}
	original := s.originalOf(e)
	if original == nil && !e.Exceeds(resultElements, resultBytes) {
		return s.copySet.newValueEntry(key, e)
	}
	load := s.runner.Set.Writer.NewSideload(s.runner.Partition(key), e)
	if original != nil {
		load.CopyOf(original.Partition, []byte(original.key))
	}
	s.sideloads = append(s.sideloads, load)
	return command.AppendTake(command.Begin(nil), key, e.Kind, load.Number, e.ExpireAt), nil
}

// originalOf returns the used key of which the large collection e is an unmodified copy, or nil if
// there is none. It also returns any large key that another client has changed, because the commit
// is then going to fail and should not write a file first.
func (s *standaloneSource) originalOf(e *store.Entry) *usedKey {
	var original store.Entry
	for i := range s.used {
		k := &s.used[i]
		if !k.large {
			continue
		}
		stripe := k.Stripe()
		stripe.Lock()
		version := dataset.LiveVersion(k.KeyLocation, []byte(k.key), &original, s.ws.now)
		found := version != k.version || e.Shares(&original)
		stripe.Unlock()
		if found {
			return k
		}
	}
	return nil
}

// reserveAll implements keyScanner.
func (s *standaloneSource) reserveAll(request.Command) error { return s.beginListing(nil) }
