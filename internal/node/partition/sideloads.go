package partition

import (
	"context"
	"errors"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Sideload is a large collection that a write stores under a key without putting it into the log:
// see package sideload.
type Sideload struct {
	sideload.Value
	to, from *Partition
	source   []byte
}

// NewSideload returns the value of e for a key of partition to. The write needs command.AppendTake
// with its Number. The caller must Close it.
func (w *Writer) NewSideload(to *Partition, e *store.Entry) *Sideload {
	return &Sideload{
		to: to,
		Value: sideload.Value{
			Number: w.set.Sideloads.Next(), Group: GroupID(to.Number),
			Held: to.Table.DetachValueFor(e),
		},
	}
}

// CopyOf declares that the value is that of a key in partition from. The write must check the key's
// version. It then need not wait for a file.
func (s *Sideload) CopyOf(from *Partition, key []byte) {
	s.Lent = true
	s.from = from
	s.source = key
}

// SubmitAtomic is SubmitAll for a write that may take sideloaded values. With those, it can wait for the disk, and
// it needs a standalone node.
func (w *Writer) SubmitAtomic(ctx context.Context, parts []Part, loads []*Sideload) (pos uint64, err error) {
	var values []*sideload.Value
	for _, s := range loads {
		s.to.Table.Offer(s.Number, s.Held)
		defer s.to.Table.Withdraw(s.Number)
		values = append(values, &s.Value)
	}
	if len(loads) == 0 || !w.set.Persistent {
		return w.SubmitAll(w.set.Now(), parts)
	}
	if err = w.set.CheckSpace(ctx, values); err == nil {
		err = w.set.Sideloads.Commit(ctx, values, func() (err error) {
			pos, err = w.lendAndTake(parts, loads)
			return err
		})
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = wal.ErrNoSpace
	}
	return pos, err
}

// lendAndTake appends an entry for each value that a key lends, and then the write.
func (w *Writer) lendAndTake(parts []Part, loads []*Sideload) (pos uint64, err error) {
	for _, s := range loads {
		if !s.Lent {
			continue
		}
		entry := command.AppendLend(command.Begin(nil), s.source, s.Number)
		command.SetSideload(entry)
		if _, err := w.SubmitAll(w.set.Now(),
			[]Part{{Partition: s.from, Entry: entry, WriteLock: parts[0].WriteLock}}); err != nil {
			return 0, err
		}
	}
	for _, part := range parts {
		command.SetSideload(part.Entry)
	}
	pos, err = w.SubmitAll(w.set.Now(), parts)
	for _, s := range loads {
		s.Index = s.to.State().Index
	}
	return pos, err
}
