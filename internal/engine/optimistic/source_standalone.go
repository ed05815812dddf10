package optimistic

import (
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A standaloneSource supplies a job with private copies of keys from the tables of a standalone
// node. Unlike in a cluster, the job can use keys from all partitions. Most of the source interface
// is implemented by localSource. This file adds the handling of large collections that a command
// such as RENAME or SUNIONSTORE writes across partitions.
type standaloneSource struct{ localSource }

// overMemoryLimit implements source.
func (s *standaloneSource) overMemoryLimit(command.KeyList) bool {
	return s.runner.Limiter.Full()
}

// fetch implements copySource.
func (s *standaloneSource) fetch(k *usedKey, key []byte) error { return s.copyValue(k, key) }

// These are the size limits for collections that are written to the log in full. Other clients are
// blocked while the partition builds such a collection, which takes about 0.2 µs per element.
// Larger collections are written to a file instead. The limits are higher for a computed result
// (SUNIONSTORE) than for a copy (RENAME), because the client that computed a result must wait until
// the file has been written.
const (
	maxCopyElements, maxCopyBytes     = 2048, 256 << 10
	maxResultElements, maxResultBytes = 32 << 10, 1 << 20
)

// newValueEntry implements copySource. It returns a log entry that sets key to e. A large
// collection is sideloaded: it is stored in a separate file, and the log entry contains only the
// file's number. See package sideload.
func (s *standaloneSource) newValueEntry(key []byte, e *store.Entry) ([]byte, error) {
	if !e.Exceeds(maxCopyElements, maxCopyBytes) {
		return s.copySet.newValueEntry(key, e)
	}
	original := s.originalOf(e)
	if original == nil && !e.Exceeds(maxResultElements, maxResultBytes) {
		return s.copySet.newValueEntry(key, e)
	}
	load := s.runner.Set.Writer.NewSideload(s.runner.Partition(key), e)
	if original != nil {
		load.CopyOf(original.Partition, []byte(original.key))
	}
	s.sideloads = append(s.sideloads, load)
	return command.AppendTake(command.Begin(nil), key, e.Kind, load.Number, e.ExpireAt), nil
}

// originalOf returns the key from which the large collection e was copied without modification, or
// nil if there is none. It considers only the keys that the job has used. If another client has
// changed one of those large keys, originalOf returns that key instead, because the commit is going
// to fail and should not write a file first.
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
