package changelog

import (
	"context"
	"fmt"
	"sync"
)

// Source has the records of all partitions: a running cluster, or files.
type Source interface {
	// Read returns the page of a partition after an index. If it has nothing more, Page.Last is that
	// index; a running cluster first waits for a while. The error is a *GapError if later records exist,
	// but not the next ones; the page may have a lineage even then.
	// Follow calls Read concurrently for different partitions.
	Read(ctx context.Context, partition int, after uint64) (Page, error)
}

// GapError says that records are missing: they are too old, or could not be stored.
type GapError struct {
	Partition int
	After     uint64 // the records after this index are missing
}

func (e *GapError) Error() string {
	return fmt.Sprintf("the change log of partition %d has a gap after index %d", e.Partition, e.After)
}

// Drain passes transactions to each, until the source has no more pages that would allow another one. It
// reads no partition beyond the page in which Merger.Stop ends it. The first error ends it.
func Drain(ctx context.Context, source Source, m *Merger, each func(*Transaction) error) error {
	ended := map[int]bool{}
	for {
		for read := true; read; {
			read = false
			for _, c := range m.Wanted() {
				if ended[c.Partition] {
					continue
				}
				page, err := source.Read(ctx, c.Partition, c.Index)
				if err := m.addResult(c.Partition, page, err); err != nil {
					return err
				}
				ended[c.Partition] = page.Last == c.Index
				read = true
			}
		}
		delivered, err := deliver(m, each)
		if err != nil || !delivered {
			return err
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

// deliver passes all transactions to each that need no further page.
func deliver(m *Merger, each func(*Transaction) error) (delivered bool, err error) {
	for t := m.Next(); t != nil; t = m.Next() {
		if err := each(t); err != nil {
			return true, err
		}
		delivered = true
	}
	return delivered, nil
}

// fetched is the result of Source.Read.
type fetched struct {
	partition int
	page      Page
	err       error
}

// Follow passes transactions to each as they arrive. It calls idle, which may be nil, whenever it has
// delivered all that it has. Both run on the caller's goroutine, and may use m. Follow returns the first
// error of these functions, of the source or of ctx. It reads each partition on a goroutine of its own, and
// waits for them.
func Follow(ctx context.Context, source Source, m *Merger, each func(*Transaction) error, idle func() error) error {
	ctx, cancel := context.WithCancel(ctx)
	var readers sync.WaitGroup
	defer readers.Wait()
	defer cancel()
	results := make(chan fetched)
	reading := map[int]bool{}
	for {
		if _, err := deliver(m, each); err != nil {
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
				case results <- fetched{c.Partition, page, err}:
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

// receive waits for a page, and also takes those that have arrived meanwhile.
func receive(ctx context.Context, results <-chan fetched, m *Merger, reading map[int]bool) error {
	var r fetched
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
