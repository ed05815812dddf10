package remote

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file lists and counts the keys of the whole cluster, for commands such as KEYS, SCAN and
// DBSIZE inside a script or transaction. Each View method sends requests to the partitions'
// leaders, and is followed by the Service method that handles them there.

// Scan calls visit for about limit keys, starting at cursor, and returns the cursor at which to
// continue. It is like dataset.Dataset.Scan, but covers every partition in the cluster, using local
// replicas where possible. Entries that come from other nodes do not include their values. If an
// error occurs, next is 0.
func (v *View) Scan(filter *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64, err error) {
	data := v.client.data
	next = data.ScanEach(filter, cursor, limit, visit, func(cursor uint64, limit int, visit func(*store.Entry)) uint64 {
		partition := request.CursorPartition(cursor)
		var local bool
		local, err = v.Open(data.Partitions[partition])
		if local {
			return data.ScanPartition(filter, cursor, limit, visit)
		}
		var out exchange.Writer
		out.Number(uint64(int64(filter.Database)))
		out.Number(cursor)
		// Every page costs a round trip, so the pages grow as the scan goes on. A script that loops
		// over SCAN with the default COUNT would otherwise need one for every ten keys.
		out.Int(max(limit, min(v.scanned/4, request.LongStep)))
		// If the request fails, a cursor of 0 ends the scan. The same happens if Open failed,
		// because callLeaders also rejects a stalled partition.
		cursor = 0
		requests := map[int]exchange.Writer{partition: out}
		err = v.callLeaders(exchange.List, requests, v.timeout, func(_ int, in *exchange.Reader) {
			cursor = in.Number()
			for in.More() {
				v.scanned++
				visit(&store.Entry{Key: in.Bytes(), Kind: uint8(in.Number()), ExpireAt: int64(in.Number())})
			}
		})
		return cursor
	})
	return next, err
}

// listedKeyBytes is the memory that RecordListed uses per key, excluding the key's name.
const listedKeyBytes = 48

// RecordListed remembers that Scan has found a key, so that the job can delete it without a round
// trip to its leader; see CopyListed. It returns the memory that this takes, in bytes.
func (v *View) RecordListed(key []byte) (bytes int) {
	if v.stateOf(v.Slots.Of(key)).local || v.listed[string(key)] {
		return 0
	}
	if v.listed == nil {
		v.listed = map[string]bool{}
	}
	v.listed[string(key)] = true
	return listedKeyBytes + len(key)
}

// CopyListed replaces Copy for a key that is about to be deleted. If the key was passed to
// RecordListed, it adds an empty string to the workspace and returns true. The key's version remains
// unknown, so only the reservation of its partition shows that the key has not changed.
func (v *View) CopyListed(key string) (ok bool, err error) {
	if !v.listed[key] {
		return false, nil
	}
	return true, v.put(key, &fetchedValue{exists: true, parts: []store.Entry{{Part: store.Whole}}}, 0)
}

// readDatabase decodes a database number, which may be database.All.
func readDatabase(in *exchange.Reader) (db int, err error) {
	db = int(int64(in.Number()))
	if db != database.All && (db < 0 || db >= database.Max) {
		return 0, exchange.ErrCorrupt
	}
	return db, nil
}

// list handles the List request sent by View.Scan.
func (s *Service) list(_ context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer) error {
	db, err := readDatabase(in)
	cursor := in.Number()
	limit := min(in.Int(), request.LongStep)
	if err != nil || request.CursorPartition(cursor) != p.Number {
		return exchange.ErrCorrupt
	}
	var entries exchange.Writer
	out.Number(s.data.ScanPartition(&store.Filter{Database: db}, cursor, limit, func(e *store.Entry) {
		entries.Bytes(e.Key)
		entries.Int(int(e.Kind))
		entries.Number(uint64(e.ExpireAt))
	}))
	*out = append(*out, entries...)
	return nil
}

// CountKeys returns the number of keys in a database for each partition. If it returns an error,
// the counts for the partitions that did not reply are 0. The attempt must have reserved all
// partitions, so the leaders are asked only once. The caller must not modify the result.
func (v *View) CountKeys(db int) (counts []int64, err error) {
	if counts, ok := v.counts[db]; ok {
		return counts, nil
	}
	var out exchange.Writer
	out.Number(uint64(int64(db)))
	counts = make([]int64, v.Slots.Len())
	requests := map[int]exchange.Writer{}
	for partition := range counts {
		requests[partition] = out
	}
	err = v.callLeaders(exchange.Count, requests, v.timeout, func(partition int, in *exchange.Reader) {
		counts[partition] = int64(in.Number())
	})
	if err != nil {
		return counts, err
	}
	if v.counts == nil {
		v.counts = map[int][]int64{}
	}
	v.counts[db] = counts
	return counts, nil
}

// count handles the Count request sent by View.CountKeys.
func (s *Service) count(_ context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer) error {
	db, err := readDatabase(in)
	if err != nil {
		return err
	}
	if !p.Splits.CountIsExact() {
		return request.ErrCounting
	}
	out.Number(uint64(s.data.CountKeys(db, func(other *partition.Partition) bool { return other == p })))
	return nil
}
