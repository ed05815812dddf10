package server

import (
	"context"
	"errors"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// maxWaits is how many writes of one RESP connection may wait for the disk before the session reads no more
// commands.
const maxWaits = 4096

// unauthenticatedOutput limits the output of a connection before the login.
const unauthenticatedOutput = 1 << 10

// respSession is the part of a session that parses and executes RESP commands. It writes their replies to the
// output of its session.
type respSession struct {
	*Session
	parser resp.Parser
	args   [][]byte // arguments of the present command
	keyspace
	inline      inlineSink
	routed      routed // location of the present command's keys, in a cluster
	names       clientNames
	transaction transaction
	multi       multiKey
	held        heldCommand
	silence     silence
	muted       bool            // the present command gets no reply
	withinExec  bool            // the present command is part of a transaction, so it cannot wait
	tracker     *pubsub.Tracker // nil: CLIENT TRACKING is off
	last        uint16          // ID of the last command, and 1
	calls       int64           // commands executed
	monitor     *monitor        // nil: the client does not see the commands of others
	call        *callData       // of reads; nil: not needed yet
	scripts     window          // of those in the queue; the zero value lets the first one run alone
	job         *job            // the script or transaction that runs; nil: none
}

// setParserLimits sets the parser's limits. They are lower before the login.
func (s *respSession) setParserLimits() {
	if s.login.user == nil {
		s.parser.Limits = resp.UnauthenticatedLimits()
		return
	}
	c := s.srv.live.Current()
	l := resp.DefaultLimits()
	l.MaxBulk = int(c.MaxValueBytes)
	l.MaxQuery = int(c.MaxQueryBytes)
	s.parser.Limits = l
	s.meta.greeted.Store(true)
}

// consume executes the complete commands in data and returns their size.
func (s *respSession) consume(data []byte) int {
	n, told := 0, 0
	ahead := s.worthLookingAhead()
	for n < len(data) && !s.parked && !s.closing && !s.crowded() {
		if s.barrier {
			s.parked = true
			break
		}
		if ahead && !s.parser.Pending() {
			if took := s.runAhead(data[n:]); took > 0 {
				n += took
				continue
			}
		}
		args, took, err := s.parser.Next(data[n:], s.args[:0])
		if err != nil {
			s.protocolError(err)
			return len(data)
		}
		if took == 0 {
			break
		}
		n += took
		s.args, s.memory.request = args, requestCost(took, len(args))
		mark := len(s.w.Buf)
		if len(args) > 0 {
			s.execute(args)
			if len(s.stored) > 0 {
				s.forgetStored()
			}
		}
		if s.login.user == nil {
			if told += len(s.w.Buf) - mark; told > unauthenticatedOutput {
				s.fail(metrics.ClosedOutputLimit, errors.New("too many requests before authentication"))
			}
		}
	}
	s.dropArgs()
	return n
}

// dropArgs clears the references to the input, and frees a large argument list.
func (s *respSession) dropArgs() {
	if cap(s.args) > 64 {
		s.args = nil
		return
	}
	clear(s.args[:cap(s.args)]) // an earlier command may have had more arguments
	s.args = s.args[:0]
}

func (s *respSession) protocolError(err error) {
	if errors.Is(err, resp.ErrHTTP) {
		s.fail(metrics.ClosedHTTP, err)
		return
	}
	var e *resp.Error
	if errors.As(err, &e) {
		s.writer().Error(e)
		s.drain()
	}
	s.fail(metrics.ClosedProtocolError, err)
}

// writer returns the writer for an immediate reply: the output, or a wait at the end of the queue if
// earlier replies are missing.
func (s *respSession) writer() *resp.Writer {
	if s.queue.head == nil {
		return &s.w
	}
	w := s.newWait()
	w.done = true // no other goroutine has it
	s.queue.push(w)
	return &w.reply
}

// execute executes one command, or holds it until the session may continue.
func (s *respSession) execute(args [][]byte) {
	spec, err := s.srv.table.Resolve(args)
	if err == nil {
		s.storeKeys(spec, args)
	}
	s.executeAs(spec, args, err)
}

// executeAs is execute for a command whose spec is known, with stored keys.
func (s *respSession) executeAs(spec *command.Spec, args [][]byte, err error) {
	if s.silence != silenceNone {
		s.executeSilently(spec, args, err)
		return
	}
	s.executeAloud(spec, args, err)
}

func (s *respSession) executeAloud(spec *command.Spec, args [][]byte, err error) {
	if isMove(spec) && err == nil && !s.clusterMode() {
		spec, args = moved(s.srv.table, args)
	}
	if err == nil && s.needed() > s.memory.charged && !s.makeRoomForCommand(spec, args) {
		return
	}
	if s.transaction.open && s.inTransaction(spec, args, err) {
		return
	}
	if err == nil {
		err = s.refuse(spec, args)
	}
	if err != nil {
		s.replyError(spec, err)
		return
	}
	if s.queue.head != nil && !s.mayJoin(spec, args) {
		s.hold(args)
		return
	}
	if s.srv.hooks.active.Load() {
		if s.srv.hooks.paused(spec) {
			s.hold(args)
			s.resumeAfter(pauseStep)
			return
		}
		s.srv.hooks.show(s, spec, args)
		if s.timesEach() {
			s.serveTimed(spec, args)
			return
		}
	}
	s.serve(spec, args)
}

// async runs work on its own goroutine, so that it does not block other connections. This connection
// executes nothing else until it is done. then may be nil. It is called on the session's goroutine before
// the reply is sent.
func (s *respSession) async(spec *command.Spec, work func(ctx context.Context, w *resp.Writer), then func()) *wait {
	w := s.newWait()
	w.resp.spec = spec
	s.queue.push(w)
	s.barrier = true
	w.asyncFn = func() {
		s.barrier = false
		if then != nil {
			then()
		}
	}
	s.srv.background.Add(1)
	go func() {
		defer s.srv.background.Done()
		work(s.srv.ctx, &w.reply)
		w.bound()
		w.Done()
	}()
	return w
}

func (s *respSession) serve(spec *command.Spec, args [][]byte) {
	if s.tracker != nil {
		s.serveTracked(spec, args)
		return
	}
	s.serveNow(spec, args)
}

func (s *respSession) serveNow(spec *command.Spec, args [][]byte) {
	s.last = spec.ID + 1
	s.calls++
	if s.srv.hot.Sampling() {
		s.srv.hot.NoteCommand(spec, args, s.now)
	}
	s.audit(spec, args)
	if spec.Wait != nil && s.block(spec, args) {
		return
	}
	mark, waits := len(s.w.Buf), s.queue.open
	switch {
	case s.forwards != nil && spec.Kind != command.KindServer:
		s.forwards.command(spec, args)
	case spec.Kind == command.KindScript:
		s.runScript(spec, args)
	case spec.Kind == command.KindRead && s.clustered:
		s.readWhenGranted(spec, args)
	case spec.Kind == command.KindRead && spec.Merge == command.MergeNone:
		s.readKey(spec, args)
	case spec.Kind == command.KindRead:
		s.readKeys(spec, args)
	case spec.Kind == command.KindWrite && spec.Merge == command.MergeNone:
		s.writeKey(spec, args)
	case spec.Kind == command.KindWrite:
		s.writeKeys(spec, args)
	default:
		s.srv.commands.serve(s, spec, args)
	}
	if s.queue.open != waits || s.resp.held.full {
		return // emit counts it when it is answered
	}
	st := &s.counts.Commands[spec.ID]
	s.batch.Count(st)
	if len(s.w.Buf) > mark && s.w.Buf[mark] == '-' {
		s.batch.Fail(st)
		s.counts.ErrorCodes.Count(s.w.Buf[mark:])
	}
}

// Errors of commands that are refused without a closer look. They are shared, so never change them.
var (
	errLoading  = &resp.Error{Code: "LOADING", Text: "VegaDB is loading the dataset in memory"}
	errOOM      = &resp.Error{Code: "OOM", Text: "command not allowed when used memory > 'maxmemory'."}
	errShutdown = &resp.Error{Code: "SHUTDOWN", Text: "the server is shutting down"}
)

// refuse returns an error if this client may not run this command now.
func (s *respSession) refuse(spec *command.Spec, args [][]byte) error {
	if s.login.required {
		s.currentUser()
	}
	if s.login.user == nil && spec.Flags&command.FlagNoAuth == 0 {
		return errNoAuth
	}
	if !s.ready && !s.mayRunWhileLoading(spec) {
		return errLoading
	}
	if s.srv.scripts.overdue.Load() > 0 && spec.Flags&command.FlagAllowBusy == 0 {
		return errBusyScript
	}
	if s.listening() && s.w.Proto == 2 {
		if err := refuseWhileListening(spec); err != nil {
			return err
		}
	}
	if s.login.required && s.login.user != nil {
		if err := Permit(s.login.user, spec, args); err != nil {
			s.noteDenied(err, spec, args)
			return err
		}
	}
	if err := spec.Validate(args, s.srv.live.Current().MaxValueBytes); err != nil {
		return err
	}
	if s.clustered {
		if err := s.route(spec, args); err != nil {
			return err
		}
	}
	if spec.Flags&command.FlagDenyOOM != 0 && s.forwards == nil && s.srv.node.OverMemoryLimit() {
		return errOOM
	}
	return nil
}

// mayRunWhileLoading reports whether a command works before the node has loaded its data. With users,
// the commands of administrators do not: the stored users may have lost rights that the file shows.
func (s *respSession) mayRunWhileLoading(spec *command.Spec) bool {
	forAdmins := spec.Access == command.AccessAdmin || spec.Access == command.AccessInspect
	return spec.Flags&command.FlagLoading != 0 && !(forAdmins && s.login.required)
}

func (s *respSession) replyError(spec *command.Spec, err error) {
	if spec != nil {
		s.counts.Commands[spec.ID].Fail(1)
		if s.transaction.open && spec.FullName() == "exec" {
			err = s.abortTransaction(err)
		}
	}
	w := s.writer()
	mark := len(w.Buf)
	writeError(w, err)
	s.counts.ErrorCodes.Count(w.Buf[mark:])
	s.drain()
}

// queuedKind is the kind of waiting requests in a RESP session's queue. Writes may be followed by writes,
// reads by reads, and scripts by scripts. Any other request waits until the queue is empty. So each request sees the effects of
// all earlier requests and none of the later ones.
type queuedKind uint8

const (
	queuedOthers queuedKind = iota
	queuedWrites
	queuedReads
	queuedForwards
	queuedScripts // of one lane; they run in the order of the requests
)

// maxReadBytes limits the size of the copies of waiting reads.
const maxReadBytes = 1 << 20

// mayJoin reports whether a RESP command may start while earlier ones wait.
func (s *respSession) mayJoin(spec *command.Spec, args [][]byte) bool {
	switch {
	case s.queue.open >= maxWaits, spec.Wait != nil:
		return false
	case s.queue.kind == queuedScripts:
		return isScript(spec) && (s.forwards != nil || s.sameLane(spec, args) && s.roomForScript())
	case s.forwards != nil && spec.Kind != command.KindServer:
		return s.queue.kind == queuedForwards && spec.Kind != command.KindScript
	case spec.Kind == command.KindWrite:
		return s.queue.kind == queuedWrites
	case spec.Kind == command.KindRead:
		return s.queue.kind == queuedReads && s.reads.bytes < maxReadBytes
	}
	return false
}

// routed is the location of a command's keys.
type routed struct {
	p    *node.Partition
	slot uint16
}

// route checks the keys of a command in a cluster. They must have the same slot. For a write, this node
// must lead the partition; for reads see BeginRead. It stores the location of the keys in s.routed.
func (s *respSession) route(spec *command.Spec, args [][]byte) error {
	keys := spec.KeysOf(args)
	if keys.Len() == 0 {
		return nil
	}
	slot := ring.Slot(keys.At(0))
	for i := 1; i < keys.Len(); i++ {
		if ring.Slot(keys.At(i)) != slot {
			return errCrossSlot
		}
	}
	slots := s.srv.slots.Load()
	s.routed = routed{s.srv.partitions[slots.OfSlot(slot)], slot}
	if err := s.srv.patternsWithin(s.routed.p.Number, slots, spec, args); err != nil {
		return err
	}
	if spec.Kind != command.KindWrite { // a job checks it itself
		return nil
	}
	if err := s.srv.node.Leader(s.routed.p); err != nil {
		return s.keyError(err, slot)
	}
	return nil
}

// worthLookingAhead reports whether prefetching is possible and useful: the session executes its commands
// directly one after another, and there is enough data.
func (s *respSession) worthLookingAhead() bool {
	return s.login.user != nil && s.queue.head == nil && s.silence == silenceNone && s.muchData() && s.ready
}
