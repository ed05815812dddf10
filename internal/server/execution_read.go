package server

import (
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A transaction that only reads is encoded like any other, but its entries never reach the log. The
// session executes them itself, with the stripes of all keys locked. In a cluster it first gets the
// permission for a linearizable read.

var readAppliers sync.Pool

// onlyReads reports whether no command of the transaction can change data.
func (t *transaction) onlyReads() bool {
	return !slices.ContainsFunc(t.queue, func(c queuedCommand) bool { return c.spec.Kind == command.KindWrite })
}

// read is submit for a transaction that only reads.
func (x *execution) read(spec *command.Spec) error {
	s := x.s
	if !s.clustered {
		err := x.readTables()
		if x.refused {
			return node.ErrCheckFailed
		}
		return err
	}
	w := x.newWait(spec)
	part := &readPart{w: w, p: x.parts[0].Partition, slots: s.routing}
	var err error
	part.grant, err = s.srv.node.BeginRead(part.p, wire.Linearizable, 0, part)
	if err != nil {
		s.abandon(w)
		return err
	}
	w.asyncFn = func() {
		if err := x.readGranted(part); err != nil {
			w.parts.fail(err)
			return
		}
		x.write(&w.reply)
	}
	s.queue.push(w)
	if !part.grant.Wait {
		w.Done()
	}
	return nil
}

// readGranted reads when the permission was given or refused.
func (x *execution) readGranted(part *readPart) error {
	s := x.s
	s.reads.holdPart(part)
	if part.err != nil {
		return part.err
	}
	s.look()
	x.now = s.now
	if err := x.readTables(); err != nil {
		return err
	}
	return s.reads.endRead(part)
}

// readTables executes the entries of all parts at one moment.
func (x *execution) readTables() error {
	s := x.s
	applier, ok := readAppliers.Get().(*command.Applier)
	if !ok {
		applier = command.NewApplier(s.srv.table)
	}
	defer readAppliers.Put(applier)
	defer s.multi.unlock()
	for _, part := range x.parts {
		command.SetStamp(part.Entry, x.now)
		stripes, _, err := applier.Lock(part.Partition.Table, part.Entry)
		if err != nil {
			return err
		}
		s.multi.locks = append(s.multi.locks, tableLock{part.Partition, stripes})
	}
	applier.SetLocked(true)
	applier.ChargeReads(payer{s.Session})
	defer applier.ChargeReads(nil)
	for _, part := range x.parts {
		s.depend(part.Partition.Latest())
		if err := applier.Apply(part.Partition.Table, 0, part.Entry, part.Sink); err != nil {
			return err
		}
	}
	return nil
}
