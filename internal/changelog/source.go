package changelog

import (
	"context"
	"fmt"
	"sync"
)

// This file contains the two loops that read a change log: Drain, which stops at its current end,
// and Follow, which waits for new writes. Each partition has its own log, which a Source returns in
// pages of consecutive records. A write that spans partitions has a record in each of them, so the
// loops pass the pages to a Merger, which buffers one page per partition and assembles complete
// transactions. Both loops alternate between fetching the pages that Merger.Wanted lists and
// delivering the transactions that Merger.Next returns.

// A Source provides the records of all partitions, either from a running cluster or from files.
type Source interface {
	// Read returns the page of the given partition that starts after the given index. If there are
	// no more records, Page.Last equals after; a running cluster first waits a while for new
	// records.
	//
	// Read returns a *GapError if the next records are missing but later ones exist. Page.Timelines
	// may be set even in that case.
	//
	// Follow calls Read concurrently for different partitions.
	Read(ctx context.Context, partition int, after uint64) (Page, error)
}

// A GapError reports that records are missing, because they are too old or could not be stored.
type GapError struct {
	Partition int
	After     uint64 // the records after this index are missing
}

func (e *GapError) Error() string {
	return fmt.Sprintf("the change log of partition %d has a gap after index %d", e.Partition, e.After)
}

// Drain reads pages from source into m and calls fn for every transaction. It returns when the
// source has no more pages that could complete another transaction, or at the first error. Once
// Merger.Stop has stopped a partition, Drain reads no further pages from it.
func Drain(ctx context.Context, source Source, m *Merger, fn func(*Transaction) error) error {
	exhausted := map[int]bool{}
	for {
		// A page may contain no records, so keep reading until every partition either has buffered
		// records or is exhausted.
		for read := true; read; {
			read = false
			for _, c := range m.Wanted() {
				if exhausted[c.Partition] {
					continue
				}
				page, err := source.Read(ctx, c.Partition, c.Index)
				if err := m.addResult(c.Partition, page, err); err != nil {
					return err
				}
				// A page that does not advance past the cursor marks the end of the partition's
				// log.
				exhausted[c.Partition] = page.Last == c.Index
				read = true
			}
		}
		delivered, err := deliver(m, fn)
		if err != nil || !delivered {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// deliver calls fn for every transaction that can be completed from the pages already buffered, and
// reports whether there was any.
func deliver(m *Merger, fn func(*Transaction) error) (delivered bool, err error) {
	for t := m.Next(); t != nil; t = m.Next() {
		if err := fn(t); err != nil {
			return true, err
		}
		delivered = true
	}
	return delivered, nil
}

// readResult holds the result of one call to Source.Read.
type readResult struct {
	partition int
	page      Page
	err       error
}

// Follow calls fn for every transaction as it arrives, and calls idle, if it is not nil, whenever
// everything received so far has been delivered. Both callbacks run on the caller's goroutine and
// may use m.
//
// Follow runs until a callback or the source fails or ctx is done, and returns that error. It reads
// each partition on a separate goroutine, and waits for those goroutines before returning.
func Follow(ctx context.Context, source Source, m *Merger, fn func(*Transaction) error, idle func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	results := make(chan readResult)
	reading := map[int]bool{}
	for {
		if _, err := deliver(m, fn); err != nil {
			return err
		}
		for _, c := range m.Wanted() {
			if reading[c.Partition] {
				continue
			}
			reading[c.Partition] = true
			readers.Go(func() {
				page, err := source.Read(ctx, c.Partition, c.Index)
				select {
				case results <- readResult{c.Partition, page, err}:
				case <-ctx.Done():
				}
			})
		}
		if idle != nil {
			if err := idle(); err != nil {
				return err
			}
		}
		if err := receive(ctx, results, m, reading); err != nil {
			return err
		}
	}
}

// receive waits for a page and adds it to m, along with any other pages that are already available.
func receive(ctx context.Context, results <-chan readResult, m *Merger, reading map[int]bool) error {
	var r readResult
	select {
	case r = <-results:
	case <-ctx.Done():
		return ctx.Err()
	}
	for {
		delete(reading, r.partition)
		if err := m.addResult(r.partition, r.page, r.err); err != nil {
			return err
		}
		select {
		case r = <-results:
		default:
			return nil
		}
	}
}
