package server

import (
	"bytes"
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// blocked is a request such as BLPOP that waits until one of its keys has something for it:
//
//	look     with the keys locked: is there something? If not, the request gets a place in the queues of its keys
//	execute  the command as any other write or read. Another client may have been faster: then look again
//	wake     a change of a key wakes the first request in its queue, whose session looks again
//
// So the log has only commands that do not wait, and an element is acknowledged in the same way as that of an LPOP. At the proxy port, the
// leader executes the command, and tells when there is something: see nativeSession.await.
type blocked struct {
	waiting
	w     *wait // takes the reply
	since time.Time
	limit time.Duration // 0: none

	deferred  bool               // the result of the present attempt arrives later; the node reads it during Submit
	executing bool               // an attempt is in progress
	until     uint64             // log position that the result of an attempt on another goroutine depends on
	pending   uint32             // events that have to wait for the result of the present attempt
	cancel    context.CancelFunc // of the latest request to the leader, at the proxy port

	// granted is the permission for a read (XREAD) in a cluster. request has its arguments.
	granted readPart
	request [][]byte

	// Written by the node, or by another goroutine, during an attempt.
	reply []byte
	err   error
}

// block executes a command that can wait. It returns false if this request must not wait.
func (s *respSession) block(spec *command.Spec, args [][]byte) bool {
	limit, waits, err := spec.Wait.Limit(args)
	if err != nil || !waits {
		return false // an error is also the command's reply
	}
	if s.forwards != nil && !s.forwards.onePartition(spec, args) {
		return false // it is refused
	}
	b := &blocked{limit: limit, since: time.Now()}
	b.prepare(s, spec, args, b.happened)
	b.w = s.newWait()
	b.w.keep(s.memory.request) // once more, for its place in the queue of each key
	b.w.resp.spec, b.w.resp.slot = spec, s.routed.slot
	b.w.asyncFn = func() { s.barrier = false }
	s.queue.push(b.w)
	s.barrier = true
	b.try()
	return true
}

// happened handles events.
func (b *blocked) happened() {
	events := b.events.Swap(0) | b.pending
	if b.over {
		return
	}
	if events&eventExecuted != 0 {
		b.executing = false
		if b.granted.p != nil {
			b.readGranted()
		}
		if b.s.depend(b.until); b.executed() {
			return
		}
		if b.s.forwards != nil && events == eventExecuted {
			b.awaitFar()
			return
		}
	}
	if b.pending = 0; b.executing {
		b.pending = events
		return
	}
	s := b.s
	s.look()
	b.w.began = time.Now() // the time of waiting is not the command's
	switch {
	case events&eventUnblocked != 0:
		b.fail(errUnblocked)
	case events&eventHungUp != 0:
		b.fail(errHungUp)
	case events&eventStopped != 0:
		b.fail(errStopsBlocking)
	case events&eventLate != 0:
		w := resp.Writer{Proto: s.w.Proto}
		w.NullArray()
		b.end(w.Buf)
	default:
		if err := s.refuse(b.spec, b.args); err != nil { // the user's rights or the partition's leader may have changed
			if errors.Is(err, errClusterDown) || errors.Is(err, errTryAgain) {
				err = errNoLongerHere
			}
			b.fail(err)
			return
		}
		b.try()
	}
}

// try executes the request if there is something for it. Otherwise it waits.
func (b *blocked) try() {
	if b.s.forwards != nil {
		b.tryFar()
		return
	}
	for {
		found, refusal := b.look()
		if found == nil && refusal == nil && b.timer == nil {
			b.begin(b.limit, b.since)
			found, refusal = b.look()
		}
		switch {
		case refusal != nil:
			b.end(refusal)
			return
		case found == nil:
			return
		}
		if b.execute(found); b.executing || b.executed() {
			return
		}
	}
}

// execute executes a command that will probably find something. If its result arrives later, it sets executing.
func (b *blocked) execute(args [][]byte) {
	s := b.s
	b.reply, b.err = b.reply[:0], nil
	if b.spec.Kind == command.KindRead {
		b.read(args)
		return
	}
	if !s.clustered && !s.together(b.spec, args) {
		b.executeApart(args)
		return
	}
	entry := command.Begin(s.enc[:0])
	command.SetValueLimit(entry, s.srv.live.Current().MaxValueBytes)
	command.SetProto(entry, s.w.Proto)
	entry, err := b.spec.Encode(entry, args, s.now)
	entry = s.srv.limitCommand(entry, b.spec, args)
	s.keepEncoded(entry)
	if err == nil {
		keys := b.spec.KeysOf(args)
		err = b.submit(s.srv.partition(keys.At(0)), entry)
	}
	if errors.Is(err, wal.ErrBusy) {
		b.executing = true
		time.AfterFunc(busyRetry, func() { b.tell(eventExecuted) }) // without a result, so it looks again
		return
	}
	b.err = err
}

// read executes a command that only reads. In a cluster it first needs permission.
func (b *blocked) read(args [][]byte) {
	s := b.s
	b.request, b.granted = args, readPart{}
	if !s.clustered {
		b.reply = s.readInto(b.spec, args)
		return
	}
	keys := b.spec.KeysOf(args)
	p := s.srv.partition(keys.At(0))
	level, arg := s.readLevel(p)
	grant, err := s.srv.node.BeginRead(p, level, arg, b)
	if b.err = err; err != nil {
		return
	}
	b.granted = readPart{p: p, slots: s.routing, grant: grant}
	if b.executing = grant.Wait; !grant.Wait {
		b.readGranted()
	}
}

// readGranted reads when the permission was given or refused.
func (b *blocked) readGranted() {
	part := b.granted
	b.granted = readPart{}
	if b.err == nil && part.grant.Wait {
		part.held, b.err = b.s.srv.node.BeginRead(part.p, wire.Local, 0, nil)
	}
	if b.err != nil {
		return
	}
	b.reply = b.s.readInto(b.spec, b.request)
	b.err = b.s.reads.endRead(&part)
}

// readInto executes a read and returns its reply.
func (s *respSession) readInto(spec *command.Spec, args [][]byte) []byte {
	output := s.w
	s.w = resp.Writer{Proto: output.Proto}
	s.readCall(spec, args)
	reply := s.w.Buf
	s.w = output
	return reply
}

// executeApart executes a command whose keys are in several partitions of this node.
func (b *blocked) executeApart(args [][]byte) {
	j, err := b.s.newJob(b.spec, args, b.s.scriptUser())
	if b.err = err; err != nil {
		return
	}
	b.executing = true
	j.w = &resp.Writer{Proto: b.s.w.Proto}
	j.done = func() {
		b.reply, b.until = j.w.Buf, j.until
		b.tell(eventExecuted)
	}
	b.s.srv.scripts.start(j)
}

func (b *blocked) submit(p *node.Partition, entry []byte) error {
	s := b.s
	if !s.clustered {
		b.deferred = false
		if err := s.submitInline(p, entry, b); !s.joinedCluster(err) {
			return err
		}
	}
	b.deferred, b.executing = true, true
	b.w.resp.p = p
	_, err := s.srv.node.Submit(p, s.now, entry, b)
	if err != nil {
		b.executing = false
	}
	return err
}

// Result implements node.Waiter.
func (b *blocked) Result(_ int, r *command.Result) { b.reply = append(b.reply, r.Bytes...) }

// Later implements node.Waiter.
func (b *blocked) Later() bool { return b.deferred }

// Done implements node.Waiter.
func (b *blocked) Done() { b.tell(eventExecuted) }

// Failed implements node.Waiter.
func (b *blocked) Failed(err error) {
	b.err = err
	b.tell(eventExecuted)
}

// executed handles the result of an attempt. It returns false if there was nothing.
func (b *blocked) executed() bool {
	switch {
	case b.err != nil:
		b.fail(b.err)
	case len(b.reply) == 0 || isNull(b.reply):
		b.tried = true
		return false
	default:
		b.end(b.reply)
	}
	return true
}

// isNull reports whether a reply is null, in any form.
func isNull(reply []byte) bool {
	return bytes.Equal(reply, []byte("*-1\r\n")) || bytes.Equal(reply, []byte("$-1\r\n")) || bytes.Equal(reply, []byte("_\r\n"))
}

func (b *blocked) fail(err error) {
	w := resp.Writer{Proto: b.s.w.Proto}
	w.Error(respError(err, b.w.resp.slot))
	b.end(w.Buf)
}

// end sends the reply.
func (b *blocked) end(reply []byte) {
	b.leave(reply[0] == '-')
	if b.cancel != nil {
		b.cancel()
	}
	b.w.reply.Buf = append(b.w.reply.Buf, reply...)
	b.s.Complete(b.w)
}
