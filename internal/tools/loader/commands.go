package loader

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/types"
)

// A step is a part of a file in the Redis protocol that is sent, skipped or resumed as a whole:
// either one command, or a transaction from MULTI to EXEC or DISCARD.
type step struct {
	line     int64
	commands int64
	tag      command.Tag // of the last command
	// isScript is set if the last command is a script, which keeps its writes if it fails.
	isScript bool
	// isSetup is set if the step is one command that only affects the connection, such as SELECT.
	isSetup bool
	// selects lists the databases that the step selects.
	selects []int
	// isVital is set if the load cannot continue after this step has failed.
	isVital bool
}

// endsWatch reports whether the step makes the server forget the watched keys.
func (s step) endsWatch() bool { return s.commands > 1 || s.tag == command.TagUnwatch }

// commandReader splits a file in the Redis protocol into steps. Like a server, it also accepts
// inline commands.
type commandReader struct {
	in     io.Reader
	o      Options
	table  *command.Table
	parser resp.Parser
	// beforeRead is called before the reader may have to wait for input.
	beforeRead func()

	buf       []byte
	unparsed  []byte // the end of buf
	lines     int64  // number of lines that have been parsed
	hasArrays bool   // the file does not consist of inline commands only
	ended     bool

	args   [][]byte // the current command
	inline bool
}

func newCommandReader(in *Input, beforeRead func()) *commandReader {
	r := &commandReader{in: in.lines.r, o: in.o, table: types.Table(), beforeRead: beforeRead}
	r.parser.Limits = resp.DefaultLimits()
	r.parser.Limits.MaxQuery = in.o.MaxRecordBytes
	return r
}

// next reads a step, and appends its commands to dst. It returns a *LineError for a step that a
// server would reject, after which the caller may continue.
func (r *commandReader) next(dst []byte) (s step, text []byte, err error) {
	var invalid error
	for inMulti := false; inMulti || s.commands == 0; s.commands++ {
		var line int64
		dst, line, err = r.parse(dst)
		if s.commands == 0 {
			s.line = line
		}
		if err == io.EOF && inMulti {
			err = fmt.Errorf("line %d: the file ends inside this transaction, which was not sent", s.line)
		} else if err == nil && len(dst) > r.o.MaxRecordBytes {
			err = fmt.Errorf("line %d: the command or transaction is %w", s.line, tooLong(r.o.MaxRecordBytes))
		}
		if err != nil {
			return s, dst, err
		}
		spec, problem := r.check()
		s.tag = spec.Tag
		s.isScript = spec.IsScript()
		s.isSetup = s.commands == 0 && spec.Scope == command.ScopeConnection
		// A server rejects only the command itself, and would still commit the transaction.
		if inMulti && (s.tag == command.TagMulti || s.tag == command.TagWatch) {
			return s, dst, fmt.Errorf("line %d: %s is inside the transaction that begins in line %d, which "+
				"was not sent: is an EXEC missing?", line, r.args[0], s.line)
		}
		if s.tag == command.TagSelect && problem == nil {
			db, err := strconv.Atoi(string(r.args[1]))
			if err != nil {
				problem = fmt.Errorf("%.32q is not the number of a database", r.args[1])
			}
			s.selects = append(s.selects, db)
		}
		// Without these commands, later ones would mean something else. And what follows a broken
		// array may be the text of a value.
		isVital := spec.Scope == command.ScopeConnection || (r.inline && r.hasArrays)
		if problem != nil && isVital {
			return s, dst, fmt.Errorf("line %d: %w", line, problem)
		} else if problem != nil && invalid == nil {
			invalid = &LineError{File: r.o.Name, Line: line, Err: problem}
		}
		inMulti = s.tag == command.TagMulti || (inMulti && s.tag != command.TagExec && s.tag != command.TagDiscard)
	}
	if s.tag == command.TagDiscard {
		s.selects = nil
	}
	if invalid != nil && len(s.selects) > 0 {
		invalid = errors.New(invalid.Error()) // skipping the transaction would skip its SELECT
	}
	return s, dst, invalid
}

// check looks up the current command. It returns an error if a server would reject it, or would not
// send exactly one reply to it.
func (r *commandReader) check() (*command.Spec, error) {
	spec := r.table.Lookup(r.args[0])
	if spec == nil {
		return &command.Spec{}, fmt.Errorf("unknown command %.64q", r.args[0])
	}
	if len(r.args) > 1 {
		if sub := spec.Sub(r.args[1]); sub != nil {
			spec = sub
		}
	}
	switch n := len(r.args); {
	case n != spec.Arity && (spec.Arity > 0 || n < -spec.Arity):
		return spec, fmt.Errorf("wrong number of arguments for %q", r.args[0])
	case spec.Has(command.Subscribes), spec.Tag == command.TagMonitor, spec.Tag == command.TagClientReply,
		spec.Tag == command.TagReset:
		return spec, fmt.Errorf("%q cannot be part of a load", bytes.Join(r.args[:min(n, 2)], []byte(" ")))
	}
	return spec, nil
}

// parse reads one command into r.args, appends it to dst as an array, and returns its line.
func (r *commandReader) parse(dst []byte) (text []byte, line int64, err error) {
	for {
		line = r.lines + 1
		r.inline = len(r.unparsed) > 0 && r.unparsed[0] != '*'
		n := 0
		if r.inline {
			n, err = r.parseInline()
		} else {
			n, err = r.parseArray()
		}
		if err != nil {
			return dst, line, fmt.Errorf("line %d: %w", line, err)
		}
		if n == 0 {
			if err := r.fill(); err != nil {
				return dst, line, err
			}
			continue
		}
		parsed := r.unparsed[:n]
		r.unparsed = r.unparsed[n:]
		if r.inline {
			r.lines++
		} else {
			r.lines += int64(bytes.Count(parsed, []byte("\n")))
			r.hasArrays = true
		}
		switch {
		case len(r.args) == 0:
		case r.inline:
			return resp.AppendCommand(dst, r.args), line, nil
		default:
			return append(dst, parsed...), line, nil
		}
	}
}

// parseArray parses an array into r.args, and returns its size, or 0 if it is incomplete.
func (r *commandReader) parseArray() (n int, err error) {
	r.args, n, err = r.parser.Next(r.unparsed, r.args[:0])
	if err != nil {
		return 0, fmt.Errorf("%v; the Redis protocol needs CR LF line endings, and lengths in bytes", err)
	}
	return n, nil
}

// parseInline parses a line of text into r.args, and returns its size, or 0 if it is incomplete. It
// ignores a line that begins with #, as the timestamps of an append-only file do.
func (r *commandReader) parseInline() (n int, err error) {
	end := lineEnd(r.unparsed)
	if end+1 >= len(r.unparsed) && !r.ended && !bytes.HasSuffix(r.unparsed, []byte("\n")) {
		return 0, nil
	}
	n = min(end+1, len(r.unparsed))
	if bytes.HasPrefix(r.unparsed[end:], []byte("\r\n")) {
		n++
	}
	r.args = nil
	if r.unparsed[0] == '#' {
		return n, nil
	}
	words, ok := resp.SplitWords(r.unparsed[:end])
	r.args = words
	if !ok {
		return 0, errors.New("unbalanced quotes")
	}
	return n, nil
}

// fill reads more input.
func (r *commandReader) fill() error {
	switch {
	case r.ended && len(r.unparsed) == 0:
		return io.EOF
	case r.ended:
		return fmt.Errorf("line %d: the file ends inside this command", r.lines+1)
	case len(r.unparsed) > r.o.MaxRecordBytes:
		return fmt.Errorf("line %d: the command is %w", r.lines+1, tooLong(r.o.MaxRecordBytes))
	}
	r.beforeRead()
	if len(r.unparsed) < len(r.buf) {
		r.buf = append(r.buf[:0], r.unparsed...)
	}
	r.buf = slices.Grow(r.buf, bufferBytes)
	n, err := r.in.Read(r.buf[len(r.buf):cap(r.buf)])
	r.buf = r.buf[:len(r.buf)+n]
	r.unparsed = r.buf
	if err == io.EOF {
		r.ended = true
		return nil
	}
	return err
}
