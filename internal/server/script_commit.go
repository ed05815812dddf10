package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// errConflict means that another client has changed a key that the jobs have used.
var errConflict = errors.New("a key has changed")

// commit writes what the jobs have written, if no other client has changed any of the keys that they have used. Afterwards, until is the log
// position that the replies depend on.
func (d *scriptData) commit(ctx context.Context) (err error) {
	d.dropCopies(true)
	if !d.listed {
		d.releaseWrites() // of an earlier attempt
	}
	logged := d.writes > 0 || d.remembers() || len(d.messages) > 0 && d.home != nil // a repeated job must not send a message again
	unsure := false
	switch {
	case !logged:
		err = d.confirmReads()
	case d.home != nil:
		err = d.commitHome(ctx)
	default:
		err = d.commitHere(ctx)
	}
	if d.writes == 0 && len(d.messages) == 0 && (errors.Is(err, wal.ErrNoSpace) || errors.Is(err, node.ErrMemoryLimit)) {
		logged, unsure = false, true
		err = d.confirmReads() // reading goes on
	}
	if err == nil {
		for _, j := range d.jobs {
			if j.storesReply() {
				j.stored, j.unsure = logged, unsure
			}
		}
		d.releaseWrites()
		d.sendMessages(ctx)
	}
	return err
}

// remembers reports whether replies must be remembered although nothing was written. A client that repeats a request may get its reply before the first
// attempt arrives, which must not write then: a script that has answered "the lock is taken" would take it.
func (d *scriptData) remembers() bool {
	if d.home == nil && d.srv.local.Clustered() {
		return false
	}
	return slices.ContainsFunc(d.jobs, func(j *job) bool { return j.fenced || d.decides && j.storesReply() })
}

// errNoReplyRoom refuses a job for now. Never change it.
var errNoReplyRoom = &wire.Error{
	Status: wire.Busy,
	Text:   "too many replies wait for their clients, and nothing was executed; try again in a moment",
}

// refuseWithoutRoom lets the jobs fail that have changed something, and whose replies their partition
// cannot store now. If it returns true, the other jobs must run again.
func (d *scriptData) refuseWithoutRoom() (refused bool) {
	d.findPlaces()
	for _, j := range d.jobs {
		if !j.storesReply() || j.readOnly || d.srv.node.HasRoom(j.place, *j.session, len(j.replyToStore())) {
			continue
		}
		if j.needsReply {
			j.fail(errNoReplyRoom)
			refused = true
		} else {
			j.noRoom = true
		}
	}
	return refused
}

// sendMessages publishes what the jobs have published. In a cluster, a message may be lost if a node fails, as always.
func (d *scriptData) sendMessages(ctx context.Context) {
	for _, m := range d.messages {
		if !d.srv.local.Clustered() {
			d.srv.hub.Publish(m.kind, m.channel, m.payload, d.until)
		} else if _, err := d.srv.opts.Cluster.Publish(ctx, m.kind == pubsub.Sharded, string(m.channel), m.payload); err != nil {
			d.srv.logger.Warn("a message of a script did not reach all nodes", "error", err)
		}
	}
}

// entries returns the write of each partition that has a used key, in ascending order: first the check of each key, then the time of the
// copies, then the operations.
func (d *scriptData) entries() []node.Part {
	var partitions []*node.Partition
	if d.home != nil { // a job that only publishes has used no key
		partitions = append(partitions, d.home)
	}
	for _, k := range d.used {
		partitions = append(partitions, k.p)
	}
	for _, j := range d.jobs {
		if j.storesReply() {
			partitions = append(partitions, j.place)
		}
	}
	slices.SortFunc(partitions, func(a, b *node.Partition) int { return cmp.Compare(a.Number, b.Number) })
	var parts []node.Part
	for _, p := range slices.Compact(partitions) {
		c := command.NewCommit(d.srv.live.Current().MaxValueBytes)
		for _, k := range d.used {
			if k.p == p {
				c.Check([]byte(k.key), k.version)
			}
		}
		for _, j := range d.jobs {
			if j.storesReply() && j.place == p {
				c.Once(*j.session, j.replyToStore())
			}
		}
		var ops []byte
		count := 0
		if k := slices.IndexFunc(d.parts, func(part node.Part) bool { return part.Partition == p }); k >= 0 {
			ops, count = d.parts[k].Entry, d.counts[k]
		}
		c.Execute(d.now, ops, count)
		parts = append(parts, node.Part{Partition: p, Entry: c.Entry(), Hold: d.held()})
	}
	return parts
}

// commitHere writes to the partitions of a single node, all at once.
func (d *scriptData) commitHere(ctx context.Context) error {
	for {
		pos, err := d.srv.node.SubmitAlone(ctx, d.entries(), d.sideloads)
		d.until = max(d.until, pos)
		switch {
		case errors.Is(err, node.ErrClustered):
			return errJoinedMeanwhile
		case errors.Is(err, node.ErrCheckFailed):
			return errConflict
		case !errors.Is(err, wal.ErrBusy) || ctx.Err() != nil:
			return err
		}
		time.Sleep(busyRetry)
	}
}

// commitHome writes to the partition of a cluster that has all keys, and waits until the write is committed.
func (d *scriptData) commitHome(ctx context.Context) error {
	if len(d.sideloads) > 0 {
		return errJoinedMeanwhile
	}
	d.findPlaces()
	for {
		outcome := &commitOutcome{done: make(chan error, 1)}
		err := d.submitHome(outcome)
		if err == nil {
			return <-outcome.done // the node always answers, also when it stops
		}
		if !errors.Is(err, wal.ErrBusy) || ctx.Err() != nil {
			return err
		}
		time.Sleep(busyRetry)
	}
}

func (d *scriptData) submitHome(outcome *commitOutcome) (err error) {
	parts := d.entries()
	if parts[0].Sink = outcome; !d.listed {
		_, err = d.srv.node.Submit(d.home, d.srv.nowMs(), parts[0].Entry, outcome)
	} else if _, err = d.srv.node.SubmitAll(d.srv.nowMs(), parts); errors.Is(err, node.ErrCheckFailed) {
		err = errConflict
	}
	return err
}

// commitOutcome implements node.Waiter.
type commitOutcome struct {
	done    chan error
	refused bool
}

func (o *commitOutcome) Result(_ int, r *command.Result) {
	o.refused = o.refused || r.Status == wire.VersionMismatch
}
func (o *commitOutcome) Later() bool      { return true }
func (o *commitOutcome) Failed(err error) { o.done <- err }
func (o *commitOutcome) Done() {
	if o.refused {
		o.done <- errConflict
		return
	}
	o.done <- nil
}

// findPlaces notes in which partition of a cluster the jobs were executed. Without declared keys, it was not known before.
func (d *scriptData) findPlaces() {
	if d.home != nil {
		for _, j := range d.jobs {
			j.place = d.home
		}
	}
}

// confirmReads ends a run that has written nothing. Such a run needs no entry of the log, but three things must be true at one moment: this node still
// leads the keys' partition, the keys are as they were copied, and no job was executed before, at its first attempt.
func (d *scriptData) confirmReads() error {
	var grant node.ReadGrant
	if d.home != nil && (len(d.used) > 0 || d.confirm) {
		var err error
		if grant, err = d.srv.beginRead(d.home); err != nil {
			return err
		}
	}
	if len(d.used) > 1 || grant.Level != 0 || d.listed {
		if err := d.compare(); err != nil {
			return err
		}
	}
	if d.listed && !d.hold.Valid() {
		return errConflict
	}
	d.findPlaces()
	for _, j := range d.jobs {
		if j.storesReply() {
			if _, isNew := d.srv.node.Outcome(j.place, *j.session); !isNew {
				return errConflict
			}
		}
	}
	for _, j := range d.jobs {
		if d.wasSplit(j) {
			return errGrantEnded
		}
	}
	if grant.Recheck {
		return d.srv.node.EndRead(d.home, grant)
	}
	return nil
}

// errSplitMeanwhile lets the client send a job again. Its keys may be in the new partition, and would look like keys of two partitions.
var errSplitMeanwhile = &wire.Error{Status: wire.Unavailable, Text: "the partition has just been split, and nothing was executed; try again"}

// wasSplit reports whether the partition has given slots away since a job was sent to it.
func (d *scriptData) wasSplit(j *job) bool {
	return d.home != nil && !ring.Keeps(j.slots, d.srv.slots.Load(), d.home.Number)
}

// beginRead waits for the permission for a linearizable read.
func (s *Server) beginRead(p *node.Partition) (node.ReadGrant, error) {
	w := make(readPermission, 1)
	grant, err := s.node.BeginRead(p, wire.Linearizable, 0, w)
	if err == nil && grant.Wait {
		err = <-w // the node always answers, also when it stops
	}
	return grant, err
}

// readPermission implements node.ReadWaiter.
type readPermission chan error

func (w readPermission) Done()            { w <- nil }
func (w readPermission) Failed(err error) { w <- err }

// compare checks that the copies show one moment of a single node: that no key has changed before the last one was copied.
func (d *scriptData) compare() error {
	var locks multiKey
	args := make([][]byte, len(d.used))
	for i, k := range d.used {
		args[i] = []byte(k.key)
		locks.keys = append(locks.keys, keyPlace{k.p, i})
	}
	locks.lock(args)
	defer locks.unlock()
	for i := range d.used {
		k := &d.used[i]
		if k.live(k.p.Table.Stripe(k.hash), &d.entry, d.now) != k.version {
			return errConflict
		}
	}
	return nil
}
