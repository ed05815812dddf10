package server

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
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
	request.Keyspace
	names        clientNames
	reads        readLevel // set by VEGA CONSISTENCY
	fromReplicas bool      // the client has sent READONLY
	transaction  transaction
	held         heldCommand
	silence      silence
	muted        bool            // the present command gets no reply
	withinExec   bool            // the present command is part of a transaction, so it cannot wait
	tracker      *pubsub.Tracker // nil: CLIENT TRACKING is off
	tracked      *pubsub.Request // the present command of a client with a cache
	programs     int             // scripts and transactions without a reply
	last         uint16          // ID of the last command, and 1
	calls        int64           // commands executed
	monitor      *monitor        // nil: the client does not see the commands of others

	scratch resp.Writer // for a reply that cannot go to the output yet
	limit   resp.Limit  // of the present reply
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
			spec, err := s.srv.table.Resolve(args)
			if err == nil {
				s.StoreKeys(spec, args)
			}
			s.executeAs(spec, args, err)
			s.Release()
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
func (s *Session) dropArgs() {
	s.samePipeline = false
	s.command[0].Args = nil
	s.request.Commands, s.request.Checks = nil, nil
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
	return &w.buf
}

// executeAs executes a command with stored keys, or holds it until the session may continue. err is the
// error of its name or arity.
func (s *respSession) executeAs(spec *command.Spec, args [][]byte, err error) {
	if s.silence != silenceNone {
		s.executeSilently(spec, args, err)
		return
	}
	s.dispatch(spec, args, err)
}

// dispatch checks a command, and passes it to the transaction, the backend or its handler.
func (s *respSession) dispatch(spec *command.Spec, args [][]byte, err error) {
	if err == nil && spec.Kind == command.KindServer && isMove(spec) && !s.clusterMode() {
		if rename, invalid := request.RewriteMove(s.srv.table, args); invalid == nil {
			spec, args = rename.Spec, rename.Args
			s.hint = request.Hint{}
		}
	}
	if err == nil && s.needed() > s.memory.charged && !s.makeRoomForCommand(spec, args) {
		return
	}
	if s.transaction.open && (err != nil || !endsQueueing(spec)) {
		s.queueCommand(spec, args, err)
		return
	}
	if err == nil {
		err = s.admit(spec, args)
	}
	if err != nil {
		s.refuseCommand(spec, args, err)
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

// admit returns an error if a command may not run now. For a command on data, it makes the Request.
func (s *respSession) admit(spec *command.Spec, args [][]byte) error {
	if s.mayRefuse() {
		if err := s.refuse(spec); err != nil {
			return err
		}
	}
	// The replies of all earlier requests must have arrived, unless the backend keeps the order.
	pending := s.queue.head != nil
	if spec.Kind == command.KindServer {
		r := s.newRequest(request.Single)
		if s.login.user == nil { // refuse has let only the commands for the login pass
			r.User = nil
		}
		err := r.Check(spec, args, s.srv.live.Current().MaxValueBytes)
		if err == nil && pending {
			return request.ErrNotYet
		}
		return err
	}
	err := s.admitCommand(spec, args)
	if err == nil && pending && (s.switched || spec.Wait != nil || s.queue.open >= maxWaits) {
		return request.ErrNotYet
	}
	return err
}

// refuseCommand handles an error of admit, or of a command's name or arity.
func (s *respSession) refuseCommand(spec *command.Spec, args [][]byte, err error) {
	switch {
	case err == request.ErrNotYet:
		s.hold(args)
	case spec != nil && s.nearWatchedKeys(spec, args) && s.losesWatch(request.RESPError(err).Code):
		s.replyError(spec, errWatchLost)
	default:
		s.noteDenied(err, spec, args)
		s.replyError(spec, err)
	}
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
	case spec.Kind == command.KindServer:
		s.srv.commands.serve(s, spec, args)
	case len(s.transaction.watched) > 0 && s.nearWatchedKeys(spec, args):
		s.submit(spec, args, s.replaceRedirection)
	default:
		s.submit(spec, args, nil)
	}
	if s.queue.open != waits || s.held.full {
		return // emit counts it when it is answered
	}
	st := &s.counts.Commands[spec.ID]
	s.batch.Count(st)
	if len(s.w.Buf) > mark && s.w.Buf[mark] == '-' {
		s.batch.Fail(st)
		s.counts.ErrorCodes.Count(s.w.Buf[mark:])
	}
}

// errLoading refuses commands until the node has its data. Never change it.
var errLoading = &resp.Error{Code: "LOADING", Text: "VegaDB is loading the dataset in memory"}

// mayRefuse reports whether refuse can return an error at all.
func (s *respSession) mayRefuse() bool {
	return s.login.required || !s.ready || s.busy || s.listening()
}

// refuse returns an error if the state of the connection or of the server does not allow a command.
func (s *respSession) refuse(spec *command.Spec) error {
	if s.login.required {
		s.currentUser()
	}
	switch {
	case s.login.user == nil && spec.Flags&command.FlagNoAuth == 0:
		return errNoAuth
	case !s.ready && !s.mayRunWhileLoading(spec):
		return errLoading
	case s.busy && spec.Flags&command.FlagAllowBusy == 0:
		return request.ErrBusyScript
	case s.listening() && s.w.Proto == 2:
		return refuseWhileListening(spec)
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
			s.dropTransaction()
			err = request.Aborted(err)
		}
	}
	w := s.writer()
	mark := len(w.Buf)
	request.WriteError(w, err)
	s.counts.ErrorCodes.Count(w.Buf[mark:])
	s.drain()
}

// worthLookingAhead reports whether prefetching is possible and useful: the session executes its commands
// directly one after another, and there is enough data.
func (s *respSession) worthLookingAhead() bool {
	return s.login.user != nil && s.queue.head == nil && s.silence == silenceNone && s.ready && s.backend.WantsPrefetch()
}
