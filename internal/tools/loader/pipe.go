package loader

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// pipeWindow is the number of chunks, each of about bufferBytes, that may await their replies.
const pipeWindow = 16

// PipeOptions configures Pipe.
type PipeOptions struct {
	Conn    net.Conn      // a logged-in RESP connection with Options.Database selected
	Timeout time.Duration // how long the server may be silent while replies are due
	Skip    int64         // number of leading commands to skip; see Progress.Completed
	SkipBad bool          // continue after commands that fail, unless the server is unavailable
	// OnBad is called for each command that is skipped, or that has failed and precedes
	// Progress.Completed. Calls are serialized.
	OnBad func(err error)
}

// ErrCommandsFailed is returned by Pipe if it stopped after commands that resuming does not repeat.
var ErrCommandsFailed = errors.New("the commands listed above failed, and resuming does not repeat them")

// Pipe runs the commands of an Input in the RESP format, in order and without waiting for each
// reply. It never repeats a command. When one fails or ctx is canceled, it stops sending and waits
// for the outstanding replies, so that p.Completed is exact. If the connection breaks, the p.Unknown
// commands after p.Completed may have run.
func Pipe(ctx context.Context, in *Input, o PipeOptions, p *Progress) error {
	pipe := &pipe{o: o, in: in, p: p, sent: make(chan []step, pipeWindow), selected: in.o.Database}
	pipe.replies = resp.NewReplyReader(patientReader{o.Conn, o.Timeout})
	pipe.stopped, pipe.stop = context.WithCancelCause(ctx)
	defer pipe.stop(nil)
	in.Databases[pipe.selected] = true
	go pipe.receive()
	err := pipe.send()
	pipe.drain()
	close(pipe.sent)
	return cmp.Or(pipe.broken, pipe.retryableError(), context.Cause(pipe.stopped), err)
}

// pipe holds the state of one call to Pipe. The calling goroutine sends commands, and another one
// receives the replies. After drain, the sender may use the receiver's fields.
type pipe struct {
	o       PipeOptions
	in      *Input
	p       *Progress
	stopped context.Context // canceled to stop sending
	stop    context.CancelCauseFunc

	sent    chan []step    // chunks whose replies are due
	pending sync.WaitGroup // counts those chunks

	// These fields belong to the sender.
	chunk    []step
	text     []byte // the commands in chunk
	selected int    // the database that the commands so far have selected
	mayMulti bool   // the server has accepted MULTI
	rewatch  bool   // skip has sent a WATCH that is still in effect

	// These fields belong to the receiver.
	replies *resp.ReplyReader
	broken  error // why no more replies can be read
	// retryable holds the errors of the latest steps if the server has executed none of them, so that
	// resuming can begin with the first. held is their number of commands.
	retryable []error
	held      int64
}

// send reads the file and sends its commands.
func (p *pipe) send() error {
	commands := newCommandReader(p.in, p.flush)
	var text []byte
	for n := int64(0); p.stopped.Err() == nil; {
		s, stepText, err := commands.next(text[:0])
		text = stepText
		if err == io.EOF {
			return nil
		}
		isInvalid := err != nil && errors.As(err, new(*LineError))
		if err != nil && !isInvalid {
			return fmt.Errorf("read %s: %w", p.in.o.Name, err)
		}
		n += s.commands
		switch {
		case n <= p.o.Skip:
			err = p.skip(s, text, isInvalid)
		case n-s.commands < p.o.Skip:
			err = fmt.Errorf("--skip would split the transaction in line %d of %s", s.line, p.in.o.Name)
		case isInvalid && p.o.SkipBad:
			if p.drain() {
				p.account(s, err)
			}
			err = nil
		case isInvalid:
			p.p.Bad.Add(1)
		default:
			err = p.run(s, text)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skip passes over a step that an earlier load has run, but restores its effect on the connection.
func (p *pipe) skip(s step, text []byte, isInvalid bool) (err error) {
	if p.rewatch && s.endsWatch() {
		p.rewatch = false
		if err := p.ask(s, []byte("UNWATCH\r\n"), 1); err != nil {
			return err
		}
	}
	switch {
	case isInvalid:
	case s.tag == command.TagAuth || s.tag == command.TagHello:
		err = p.ask(s, text, 1)
	case s.tag == command.TagWatch:
		p.rewatch = true
		if err = p.checkMulti(s); err == nil {
			err = p.ask(s, text, 1)
		}
	case len(s.selects) > 0 && s.selects[len(s.selects)-1] != p.selected:
		p.selected = s.selects[len(s.selects)-1]
		err = p.ask(s, selectCommand(nil, p.selected), 1)
		p.in.Databases[p.selected] = true
	}
	p.p.advance(s.commands)
	return err
}

func selectCommand(dst []byte, db int) []byte {
	return resp.AppendCommand(dst, []string{"SELECT", strconv.Itoa(db)})
}

// run sends a step. If a SELECT, WATCH, MULTI or login failed, the commands behind it in the pipeline
// would mean something else, so run first makes sure that the server accepts it.
func (p *pipe) run(s step, text []byte) error {
	isLogin := s.tag == command.TagAuth || s.tag == command.TagHello
	if isLogin { // another user may have other permissions
		p.mayMulti = false
		for db := range p.in.Databases {
			p.in.Databases[db] = false
		}
	}
	for _, db := range s.selects {
		if !p.in.Databases[db] {
			if err := p.ask(s, selectCommand(selectCommand(nil, db), p.selected), 2); err != nil {
				return err
			}
			p.in.Databases[db] = true
		}
	}
	if s.commands > 1 || s.tag == command.TagWatch {
		if err := p.checkMulti(s); err != nil {
			return err
		}
	}
	if len(s.selects) > 0 {
		p.selected = s.selects[len(s.selects)-1]
	}
	// A transaction can fail for many reasons, and its SELECT then has no effect.
	if isLogin || s.tag == command.TagWatch || (s.commands > 1 && len(s.selects) > 0) {
		if !p.drain() {
			return nil
		}
		s.isVital = true
	}
	p.chunk = append(p.chunk, s)
	p.text = append(p.text, text...)
	if s.isVital {
		p.drain()
	}
	return nil
}

// checkMulti makes sure that the server accepts MULTI. The check must precede any WATCH, which its
// DISCARD would cancel.
func (p *pipe) checkMulti(s step) error {
	if p.mayMulti {
		return nil
	}
	err := p.ask(s, []byte("MULTI\r\nDISCARD\r\n"), 2)
	p.mayMulti = err == nil
	return err
}

// ask sends n commands on behalf of step s, and returns the first error among their replies.
func (p *pipe) ask(s step, text []byte, n int) error {
	if !p.drain() {
		return context.Cause(p.stopped)
	}
	_, err := p.o.Conn.Write(text)
	for ; n > 0 && err == nil; n-- {
		err = p.replies.Skip()
	}
	if err != nil {
		return fmt.Errorf("%s:%d: %w", p.in.o.Name, s.line, err)
	}
	return nil
}

// flush sends the current chunk, unless the load has stopped.
func (p *pipe) flush() {
	if len(p.chunk) > 0 && p.stopped.Err() == nil {
		p.pending.Add(1)
		p.sent <- slices.Clone(p.chunk)
		// The receiver notices a failed write, because replies are missing.
		_, _ = p.o.Conn.Write(p.text)
	}
	p.chunk = p.chunk[:0]
	p.text = p.text[:0]
}

// drain sends the current chunk and waits for all replies. It reports whether the load continues.
func (p *pipe) drain() bool {
	p.flush()
	p.pending.Wait()
	return p.stopped.Err() == nil
}

// receive reads the replies to each chunk that was sent.
func (p *pipe) receive() {
	for chunk := range p.sent {
		for _, s := range chunk {
			if p.broken == nil {
				p.receiveStep(s)
			}
			if p.broken != nil {
				p.p.Unknown.Add(s.commands)
			}
		}
		p.pending.Done()
	}
}

func (p *pipe) receiveStep(s step) {
	failure, notRun, err := p.readReplies(s)
	if err != nil {
		p.broken = fmt.Errorf("%s:%d: no reply: %w", p.in.o.Name, s.line, err)
		p.releaseRetryable()
		p.stop(p.broken)
		_ = p.o.Conn.Close() // ends a blocked write
		return
	}
	if failure == nil {
		p.account(s, nil)
		return
	}
	// Skipping is no remedy for a server that is full or unavailable.
	class := resp.ErrorClass(failure)
	isUnavailable := class != "NOPERM" && slices.Contains(notExecuted, class)
	failure = &LineError{File: p.in.o.Name, Line: s.line, Err: failure}
	if s.isVital || isUnavailable || !p.o.SkipBad {
		p.stop(ErrCommandsFailed)
		if notRun || (s.isVital && s.commands == 1) {
			p.retryable = append(p.retryable, failure)
			p.held += s.commands
			return
		}
	}
	p.account(s, failure)
}

// notExecuted lists the classes of errors with which a server rejects a command without running it,
// for a reason that the user can remove.
var notExecuted = []string{
	"OOM", "MISCONF", "TRYAGAIN", "CLUSTERDOWN", "NOREPLICAS", "LOADING", "READONLY", "NOAUTH", "NOPERM",
}

// readReplies reads the replies to a step. It returns the first error reply, and whether the step
// certainly had no effect. err is set only if the connection has failed.
func (p *pipe) readReplies(s step) (failure error, notRun bool, err error) {
	for i := range s.commands {
		if s.tag == command.TagExec && i == s.commands-1 {
			result, err := p.replies.ReadValue()
			if result.Null {
				// Repeating the transaction would run it without its WATCH.
				return errors.New("the transaction was aborted, because a watched key changed"), s.isVital, err
			}
			if partial := p.partialFailure(s, result.Elements); partial != nil {
				return partial, false, err
			}
			class := resp.ErrorClass(result.Err())
			return cmp.Or(failure, result.Err()), class == "EXECABORT" || slices.Contains(notExecuted, class), err
		}
		if err := p.replies.Skip(); err != nil {
			if !errors.As(err, new(resp.ServerError)) {
				return nil, false, err
			}
			failure = cmp.Or(failure, err)
		}
	}
	return failure, failure != nil && !s.isScript && slices.Contains(notExecuted, resp.ErrorClass(failure)), nil
}

// partialFailure describes the errors among the results of a committed transaction, if there are
// any. In that case, it also counts the commands that succeeded.
func (p *pipe) partialFailure(s step, results []resp.Value) (failure error) {
	failed := int64(0)
	for i, result := range results {
		if err := result.Err(); err != nil {
			failed++
			failure = cmp.Or(failure, fmt.Errorf("command %d after MULTI: %w", i+1, err))
		}
	}
	if failure == nil || failed == int64(len(results)) {
		return failure
	}
	p.p.Loaded.Add(s.commands - failed)
	return fmt.Errorf("the transaction took effect, except for %d of its commands; %w", failed, failure)
}

// account records that resuming must not repeat step s, nor therefore any step before it.
func (p *pipe) account(s step, failure error) {
	p.releaseRetryable()
	if failure != nil {
		p.p.Bad.Add(1)
		p.o.OnBad(failure)
	} else {
		p.p.Loaded.Add(s.commands)
		if s.isSetup {
			p.p.Setup.Add(1)
		}
	}
	p.p.advance(s.commands)
}

func (p *pipe) releaseRetryable() {
	if len(p.retryable) == 0 {
		return
	}
	for _, failure := range p.retryable {
		p.p.Bad.Add(1)
		p.o.OnBad(failure)
	}
	p.p.advance(p.held)
	p.retryable = nil
	p.held = 0
}

// retryableError returns the error of the step with which resuming begins, if it has failed.
func (p *pipe) retryableError() error {
	if len(p.retryable) == 0 {
		return nil
	}
	return errors.New(p.retryable[0].Error()) // not a LineError, because skipping it is no remedy
}

// A patientReader fails if the connection is silent for the given time.
type patientReader struct {
	conn    net.Conn
	timeout time.Duration
}

func (r patientReader) Read(p []byte) (int, error) {
	if err := r.conn.SetReadDeadline(time.Now().Add(r.timeout)); err != nil {
		return 0, err
	}
	return r.conn.Read(p)
}
