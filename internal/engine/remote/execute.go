package remote

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// SHORTCUT: This file lets a job use a large value on another node without transferring it. The
// general path fetches the value from its leader and runs the command locally, with the same
// result.
//
// Here, the value stays on its leader and the commands are sent to it, so that an RPUSH to a list
// of a million elements costs only one round trip. The leader executes each command on temporary
// copies that share their memory with the originals, because the job's writes must not take effect
// before it commits. It retains no state between commands, so every request includes the job's
// earlier writes, which the leader replays first.
//
// View.send is the sending side, and Service.execute runs on the leader.

// Command is a command to be executed on a leader by View.Execute.
type Command struct {
	// For a write, Entry is set. For a read, Args, Proto and InScript are set. A write that also
	// has Args and Proto is a blocking command, which is probed first (see command.Call.Probe). If
	// the probe finds nothing, the Outcome contains the reply and is marked as rejected.
	Entry    []byte
	Args     [][]byte
	Proto    int
	InScript bool
	Now      int64
	Limits   command.Limits

	// slowID is nonzero once the job has been marked as slow and no other jobs wait behind it. The
	// command may then run for as long as it needs, and the leader uses the ID to recognize retries
	// of the request.
	slowID uint64
}

// Outcome is the result of a Command.
type Outcome struct {
	Used command.Usage
	// stopped is true if the command exceeded shortSteps without having a slowID. It must then be
	// sent again with a slowID.
	stopped bool
	// For a read, Result.Bytes holds the reply.
	Result       command.Result
	Hits, Misses uint32

	// The remaining fields apply only to writes. Rejected is the value returned by
	// command.Applier.ApplyWithin.
	Rejected bool
	Steps    command.Steps
	// changed holds the keys that the write modified. Values are included only if they are small.
	changed map[string]*fetchedValue
}

// ErrChanged is returned if another client has modified a key for which the job holds only a
// placeholder.
var ErrChanged = errors.New("a key has changed")

// These versions are assigned to the leader's temporary copies. A copy starts at versionBefore and
// moves to versionAfter if the command modifies it.
const (
	versionBefore = 1
	versionAfter  = 2
)

const (
	// shortSteps is the amount of work that a command may do while the other jobs in its batch are
	// waiting.
	shortSteps = 100_000
	// slowStepTime is added to a slow job's timeout for each step that work-limit allows.
	slowStepTime = time.Microsecond
	// unlimitedSteps is the number of steps that the timeout allows for a job without a work limit.
	unlimitedSteps = 1 << 28
)

// send executes a command on the leader given by r. If the command turns out to be long-running,
// send marks the job as slow and sends the command again.
func (v *View) send(c *Command, r *route) (*Outcome, error) {
	var out exchange.Writer
	size := 0
	out.Number(c.slowID)
	out.Int(len(r.remoteKeys))
	for _, rk := range r.remoteKeys {
		out.String(rk.key)
		out.Number(rk.version)
		appendList(&out, rk.writes)
		size += rk.bytes
	}
	out.Int(len(r.others))
	for _, key := range r.others {
		maxBytes := int64(maxValueBytes)
		out.Bytes(key)
		appendKey(&out, v.workspace.Table(), key, &maxBytes)
	}
	out.Bytes(c.Entry)
	appendList(&out, c.Args)
	out.Int(c.Proto)
	out.Bool(c.InScript)
	for _, n := range []int64{c.Now, c.Limits.Reply, c.Limits.Scratch, c.Limits.Growth, c.Limits.Work} {
		out.Number(uint64(n))
	}

	o := &Outcome{changed: map[string]*fetchedValue{}}
	// Allow more time for larger values, counting at most 4 MiB.
	timeout := v.timeout + exchange.TravelTime(min(size, smallBytes<<4))
	if c.slowID != 0 {
		timeout += time.Duration(cmp.Or(c.Limits.Work, unlimitedSteps)) * slowStepTime
	}
	requests := map[int]exchange.Writer{r.partition: out}
	err := v.callLeaders(exchange.Execute, requests, timeout, func(_ int, in *exchange.Reader) { o.read(in) })
	if wireErr, ok := errors.AsType[*wire.Error](err); ok && wireErr.Status == wire.VersionMismatch {
		return nil, ErrChanged
	}
	if err != nil || !o.stopped {
		return o, err
	}
	// A slow command is stopped only if the leader is shutting down.
	if c.slowID != 0 {
		return nil, v.stall(r.partition)
	}
	if err := v.workspace.BeginSlowStep(); err != nil {
		return nil, err
	}
	c.slowID = v.client.lastOwner.Add(1)
	return v.send(c, r)
}

func appendList(out *exchange.Writer, list [][]byte) {
	out.Int(len(list))
	for _, b := range list {
		out.Bytes(b)
	}
}

func readList(in *exchange.Reader) (list [][]byte) {
	for n := in.Int(); n > 0 && in.Err() == nil; n-- {
		list = append(list, in.Bytes())
	}
	return list
}

// append encodes all fields except changed, which execution.write adds afterward.
func (o *Outcome) append(out *exchange.Writer) {
	r := &o.Result
	for _, n := range []int64{o.Used.Reply, o.Used.Growth, o.Used.Work, r.Int, r.ExpireAt} {
		out.Number(uint64(n))
	}
	for _, n := range []uint64{uint64(r.Status), uint64(r.Kind), uint64(r.Type), r.Version} {
		out.Number(n)
	}
	out.Bytes(r.Bytes)
	out.Number(uint64(o.Hits))
	out.Number(uint64(o.Misses))
	out.Bool(o.Rejected)
	out.Bool(o.stopped)
	out.Int(o.Steps.Len())
	for key, entry := range o.Steps.All() {
		out.Bytes(key)
		out.Bytes(entry)
	}
}

// read decodes the reply to an Execute request into o.
func (o *Outcome) read(in *exchange.Reader) {
	r := &o.Result
	for _, n := range []*int64{&o.Used.Reply, &o.Used.Growth, &o.Used.Work, &r.Int, &r.ExpireAt} {
		*n = int64(in.Number())
	}
	r.Status = wire.Status(in.Number())
	r.Kind = command.ResultKind(in.Number())
	r.Type = uint8(in.Number())
	r.Version = in.Number()
	r.Bytes = in.Bytes()
	o.Hits = uint32(in.Number())
	o.Misses = uint32(in.Number())
	o.Rejected = in.Bool()
	o.stopped = in.Bool()
	for n := in.Int(); n > 0 && in.Err() == nil; n-- {
		o.Steps.Add(in.Bytes(), in.Bytes())
	}
	for in.More() {
		key := string(in.Bytes())
		o.changed[key] = readValue(in)
	}
}

// execution holds the state of a Command while the leader executes it. It implements command.Data
// and command.Checkpoint.
type execution struct {
	Outcome
	copies  *store.Table
	keys    [][]byte
	applier *command.Applier
	now     int64
	ctx     context.Context // canceled when the engine shuts down
	slow    bool            // see Command.slowID
	steps   int
}

// MayContinue implements command.Checkpoint.
func (x *execution) MayContinue(steps int) bool {
	x.steps += steps
	x.stopped = (!x.slow && x.steps > shortSteps) || x.ctx.Err() != nil
	return !x.stopped
}

// execute handles an Execute request. The exchange retries a request until it receives a reply, so
// execute deduplicates slow commands: a retry waits for the execution that is already in progress.
func (s *Service) execute(_ context.Context, p *partition.Partition, in *exchange.Reader, out *exchange.Writer) error {
	id := in.Number()
	if id == 0 {
		return s.run(p, false, in, out)
	}
	stored, isRetry := s.slowCommands.LoadOrStore(id, &slowCommand{done: make(chan struct{})})
	c := stored.(*slowCommand)
	if !isRetry {
		c.err = s.run(p, true, in, &c.reply)
		s.slowCommands.Delete(id)
		close(c.done)
	}
	<-c.done
	*out = c.reply
	return c.err
}

// slowCommand shares the result of a slow command with retries of its request.
type slowCommand struct {
	done  chan struct{} // closed once the other fields are set
	reply exchange.Writer
	err   error
}

// run decodes a command, executes it on temporary copies of its keys, and encodes the Outcome.
func (s *Service) run(p *partition.Partition, slow bool, in *exchange.Reader, out *exchange.Writer) error {
	x := &execution{copies: store.New(store.Options{Stripes: 1}), applier: command.NewApplier(s.data.Commands)}
	defer x.copies.Close()
	if err := x.copyKeys(p, in); err != nil {
		return err
	}
	entry := in.Bytes()
	args := readList(in)
	proto := in.Int()
	inScript := in.Bool()
	x.slow = slow
	x.ctx = s.data.Ctx
	x.applier.SetCheckpoint(x)
	var limits command.Limits
	for _, n := range []*int64{&x.now, &limits.Reply, &limits.Scratch, &limits.Growth, &limits.Work} {
		*n = int64(in.Number())
	}
	limits.Reply = min(limits.Reply, maxValueBytes)
	switch {
	case in.Err() != nil:
		return in.Err()
	case len(args) == 0 && len(entry) > 0:
		return x.write(entry, limits, out)
	case len(args) == 0:
		return exchange.ErrCorrupt
	}
	spec, err := s.data.Commands.Resolve(args)
	w := resp.Writer{Proto: proto}
	call := command.Call{
		InScript: inScript, Limits: limits, ClusterVersion: s.data.ClusterVersion.Current(), Polls: s.data.Polls,
	}
	call.SetCheckpoint(x)
	switch {
	case err != nil:
		return exchange.ErrCorrupt
	case spec.Kind == command.KindRead:
		call.Read(spec, args, &w, x, x.now, rand.Uint64()|1)
	// The only writes that are sent with arguments are blocking commands.
	case spec.Wait == nil:
		return exchange.ErrCorrupt
	// The blocking command found no element, so there is nothing to write.
	case call.Probe(spec, args, &w, x, x.now):
		x.Rejected = true
		x.Result.Kind = command.ResultReply
	default:
		return x.write(entry, limits, out)
	}
	if spec.Uncounted {
		x.Hits = 0
		x.Misses = 0
	}
	x.Used = call.Used()
	x.Result.Bytes = w.Buf
	x.append(out)
	return nil
}

// copyKeys fills x.copies with the keys in the request. It copies the remote keys from the
// partition and replays the attempt's writes on them, and then loads the copies that the sender
// included.
func (x *execution) copyKeys(p *partition.Partition, in *exchange.Reader) error {
	for n := in.Int(); n > 0 && in.Err() == nil; n-- {
		key := in.Bytes()
		version := in.Number()
		writes := readList(in)
		if !x.copyOriginal(p, key, version) {
			return partition.ErrCheckFailed
		}
		for _, entry := range writes {
			if err := x.applier.Apply(x.copies, versionBefore, entry, nil); err != nil {
				return err
			}
		}
		x.keys = append(x.keys, key)
	}
	for n := in.Int(); n > 0 && in.Err() == nil; n-- {
		key := in.Bytes()
		if err := readValue(in).load(x.copies, key, versionBefore); err != nil {
			return err
		}
		x.keys = append(x.keys, key)
	}
	return in.Err()
}

// copyOriginal copies a key from the partition to x.copies. It returns false if the key no longer
// has the given version.
func (x *execution) copyOriginal(p *partition.Partition, key []byte, version uint64) bool {
	var e store.Entry
	stripe, h := p.Table.LockKey(key)
	defer stripe.Unlock()
	if !stripe.Find(h, key, &e) || e.Version != version {
		return false
	}
	x.copies.PutShared(stripe, &e, store.Meta{Version: versionBefore, ExpireAt: e.ExpireAt})
	return true
}

// write applies a log entry to the copies, and encodes the Outcome followed by the keys that
// changed.
func (x *execution) write(entry []byte, limits command.Limits, out *exchange.Writer) (err error) {
	var e store.Entry
	existed := make([]bool, len(x.keys))
	for i, key := range x.keys {
		_, _, existed[i] = x.Find(key, &e)
	}
	x.applier.RecordSteps(&x.Steps)
	saveResult := command.SinkFunc(func(_ int, r *command.Result) {
		x.Result = *r
		x.Result.Bytes = bytes.Clone(r.Bytes)
	})
	x.Used, x.Rejected, err = x.applier.ApplyWithin(limits, x.copies, versionAfter, entry, saveResult)
	if err != nil {
		return err
	}
	x.append(out)
	for i, key := range x.keys {
		_, _, exists := x.Find(key, &e)
		written := exists && e.Version == versionAfter
		deleted := !exists && existed[i]
		if written || deleted {
			maxBytes := int64(2 * smallBytes)
			out.Bytes(key)
			appendKey(out, x.copies, key, &maxBytes)
		}
	}
	return nil
}

// Find implements command.Data. The copies are private to this goroutine, so it does not lock them.
func (x *execution) Find(key []byte, e *store.Entry) (s *store.Stripe, h uint64, found bool) {
	s, h, found = command.FindIn(x.copies, key, e, x.now)
	if found {
		x.Hits++
	} else {
		x.Misses++
	}
	return s, h, found
}
