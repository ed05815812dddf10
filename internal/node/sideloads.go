package node

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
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
func (n *Node) NewSideload(to *Partition, e *store.Entry) *Sideload {
	return &Sideload{
		to:    to,
		Value: sideload.Value{Number: n.files.sideloaded.Next(), Group: groupID(to.Number), Held: to.Table.DetachValueFor(e)},
	}
}

// CopyOf declares that the value is that of a key in partition from. The write must check the key's
// version. It then need not wait for a file.
func (s *Sideload) CopyOf(from *Partition, key []byte) {
	s.Lent = true
	s.from = from
	s.source = key
}

// ErrClustered refuses a write that only a single node can execute.
var ErrClustered = errors.New("the node has joined a cluster")

// SubmitAlone is SubmitAll for a write that must be atomic, and that may take sideloaded values.
// With those, it can wait for the disk. If the node is Clustered, the write must have one part, whose
// sink can get its result later. Otherwise the error is ErrClustered.
func (n *Node) SubmitAlone(ctx context.Context, parts []Part, loads []*Sideload) (pos uint64, err error) {
	var values []*sideload.Value
	for _, s := range loads {
		s.to.Table.Offer(s.Number, s.Held)
		defer s.to.Table.Withdraw(s.Number)
		values = append(values, &s.Value)
	}
	if len(loads) == 0 || n.dir == nil {
		return n.submitAll(n.Now(), parts, true)
	}
	if err = n.snapshots.checkSpace(ctx, values); err == nil {
		err = n.files.sideloaded.Commit(ctx, values, func() (err error) {
			pos, err = n.lendAndTake(parts, loads)
			return err
		})
	}
	if errors.Is(err, syscall.ENOSPC) {
		err = wal.ErrNoSpace
	}
	return pos, err
}

// lendAndTake appends an entry for each value that a key lends, and then the write.
func (n *Node) lendAndTake(parts []Part, loads []*Sideload) (pos uint64, err error) {
	for _, s := range loads {
		if !s.Lent {
			continue
		}
		entry := command.AppendLend(command.Begin(nil), s.source, s.Number)
		command.SetSideload(entry)
		if _, err := n.submitAll(n.Now(),
			[]Part{{Partition: s.from, Entry: entry, Hold: parts[0].Hold}}, true); err != nil {
			return 0, err
		}
	}
	for _, part := range parts {
		command.SetSideload(part.Entry)
	}
	pos, err = n.submitAll(n.Now(), parts, true)
	for _, s := range loads {
		s.Index = s.to.State().Index
	}
	return pos, err
}

// checkSpace returns wal.ErrNoSpace if the files of values could take the space that snapshots need.
func (s *snapshotter) checkSpace(ctx context.Context, values []*sideload.Value) error {
	fits := func() bool {
		need := s.reservedBytes(int64(s.files.log.Stats().RecordBytes))
		for _, v := range values {
			need += v.Held.MaxBytes()
		}
		free, err := s.disk().Free()
		return err != nil || free >= uint64(need)
	}
	if fits() {
		return nil
	}
	if err := s.files.sideloaded.Flush(ctx); err != nil || fits() { // files are smaller than their reservations
		return err
	}
	s.requestRound()
	return wal.ErrNoSpace
}

// openSideloaded configures package sideload for the data directory.
func (s *snapshotter) openSideloaded() {
	f := s.files
	f.sideloaded.Options = sideload.Options{
		FS: f.fs, Dir: f.dir.SideloadDir(), Written: s.truncator.Sideloaded,
		Write: func() snapshot.WriteOptions {
			return snapshot.WriteOptions{Pacer: f.pacer, DutyCycle: snapshot.NewDutyCycle(time.Now), Now: f.opts.Clock}
		},
	}
}

// writeSideloaded is the goroutine that writes the files of sideloaded values. It ends with the node.
func (s *snapshotter) writeSideloaded() {
	var retry <-chan time.Time
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.files.sideloaded.Due:
		case <-retry:
		}
		if err := s.files.sideloaded.Flush(s.ctx); err != nil && s.ctx.Err() == nil {
			s.logger.Error(
				"a renamed or copied collection is not in its file yet; no data is lost, because the log is kept",
				"err", err)
			retry = time.After(noSpaceRetryAfter)
		}
	}
}
