package partition

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// A Sideload is a large collection that a write stores under a key without including it in the log.
// The log entry refers to the value only by a number, and the value is saved in a separate file.
// See package sideload.
//
// If the value is a copy of an existing key, an earlier log entry can "lend" that key's value under
// the same number, which lets recovery find it before the file exists. For example, copying a large
// set from key a to key b under number 7 logs two small entries: "lend a as 7" in a's partition
// (from), and then "take 7 as b" in b's partition (to).
type Sideload struct {
	sideload.Value
	to, from *Partition
	source   []byte
}

// NewSideload returns a Sideload of e's value, to be stored under a key in partition to. The write
// must refer to it by passing its Number to command.AppendTake. The caller must close the Sideload.
func (w *Writer) NewSideload(to *Partition, e *store.Entry) *Sideload {
	return &Sideload{
		to: to,
		Value: sideload.Value{
			Number: w.set.Sideloads.Next(), Group: GroupID(to.Number),
			Held: to.Table.DetachValueFor(e),
		},
	}
}

// CopyOf declares that the value is a copy of key in partition from. The write then does not have
// to wait for the value to be written to a file, but it must include a check of the key's version.
func (s *Sideload) CopyOf(from *Partition, key []byte) {
	s.Lent = true
	s.from = from
	s.source = key
}

// SubmitAtomic is like SubmitAll, which atomically writes one entry (a Part) to each of several
// partitions, but the entries may refer to the sideloaded values in loads. It returns the write's
// position in the log. If loads is not empty, it may block on disk I/O, and the node must be
// standalone, that is, not use Raft.
func (w *Writer) SubmitAtomic(ctx context.Context, parts []Part, loads []*Sideload) (pos uint64, err error) {
	var values []*sideload.Value
	for _, s := range loads {
		// Register the value under its number, so that the entry finds it when it is applied.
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
	if syserr.Is(err, syserr.NoSpace) {
		err = wal.ErrNoSpace
	}
	return pos, err
}

// lendAndTake appends a command.AppendLend entry for each value that is a copy of an existing key
// (see CopyOf), followed by the write itself, which takes the values and stores them under their
// new keys.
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
