package follow

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// step is a command of an append-only file, as VegaDB should execute it.
type step struct {
	args   [][]byte
	logged [][]byte // the first words in the file, for messages
	db     int
	number int64 // among the steps of the file, from 1
	end    int64 // offset after the command or its transaction
}

// batch contains the steps that are executed together.
type batch struct {
	steps []step
	bytes int
}

// Limits of a batch.
const (
	batchSteps = 1024
	batchBytes = 1 << 20
)

// add adds the next command of the file to the batch, unless an earlier Run has executed it. The
// transactions of the file need not be atomic, because nobody uses the data yet.
func (r *Replay) add(q *request, end int64) error {
	if len(q.args[0]) > 0 && q.args[0][0] == '#' || q.is("select") || q.is("multi") || q.is("exec") { // #: a time stamp
		return nil
	}
	r.steps++
	if r.steps <= r.state.at.steps {
		return nil
	}
	args, err := postponeCommand(q)
	if err != nil {
		return fmt.Errorf("%s before byte %d: %w", r.name, end, err)
	}
	if q.inexact && !r.warned {
		r.warned = true
		r.Tell("%s before byte %d: Redis 8.8 logs \"MINID ~\" with ACKED or DELREF wrongly, so streams such as %.100q "+
			"may keep trimmed entries; a snapshot is exact", r.name, end, q.args[1])
	}
	s := step{args: emulate(args), logged: q.start(), db: q.db, number: r.steps, end: end}
	if q.standsAlone() {
		if err := r.executeBatch(); err != nil {
			return err
		}
		return r.executeAlone(q, s)
	}
	r.batch.steps, r.batch.bytes = append(r.batch.steps, s), r.batch.bytes+len(q.raw)
	if len(r.batch.steps) < batchSteps && r.batch.bytes < batchBytes {
		return nil
	}
	return r.executeBatch()
}

func (r *Replay) executeBatch() error {
	steps := r.batch.steps
	r.batch = batch{steps: steps[:0]}
	return r.execute(steps)
}

// errGaps means that a load cannot continue. The reason for a refusal may pass, such as full
// memory, but the command cannot be repeated in its place.
var errGaps = errors.New("later commands were executed")

// execute executes steps and moves the position behind them. If VegaDB refuses the transaction,
// execute splits it in halves until it has found the reason.
func (r *Replay) execute(steps []step) error {
	if len(steps) == 0 {
		return nil
	}
	next := r.state.at
	next.steps = steps[len(steps)-1].number
	failed, err := r.state.execute(steps, next)
	switch {
	case err == nil:
		r.Commands += int64(len(steps))
		if err = r.report(failed); err != nil && !r.state.atomic {
			return fmt.Errorf("%w; %w", err, errGaps)
		}
		return err
	case !isRefusal(err):
		return err
	case len(steps) > 1:
		if err := r.execute(steps[:len(steps)/2]); err != nil {
			return err
		}
		return r.execute(steps[len(steps)/2:])
	case len(failed) == 0: // not because of the command; for example, the memory is full
		return r.describe(failedStep{&steps[0], err})
	}
	if err := r.report(failed); err != nil {
		return err
	}
	return r.state.save(next)
}

// executeAlone executes a command that cannot be in a transaction with the state. Such a command is
// idempotent, except SWAPDB.
func (r *Replay) executeAlone(q *request, s step) (err error) {
	switch {
	case q.is("swapdb") && len(s.args) == 3:
		err = r.swap(s)
	case q.is("flushdb"):
		err = r.flush(s.db)
	case q.is("flushall"):
		for db := 0; db < database.Count && err == nil; db++ {
			err = r.flush(db)
		}
	default:
		if err = r.state.do(s.db, s.args...); isRepetition(err) {
			err = nil
		}
	}
	if isRefusal(err) {
		err = r.report([]failedStep{{&s, err}})
	}
	if err != nil {
		return err
	}
	r.Commands++
	return r.state.save(r.position())
}

// flush empties a database, after the state has left it.
func (r *Replay) flush(db int) error {
	if r.state.at.home == db {
		if err := r.state.moveTo((db + 1) % database.Count); err != nil {
			return err
		}
	}
	return r.state.do(db, []byte("FLUSHDB"))
}

// swap executes SWAPDB with the state in one of the databases. So the place of the state shows
// whether the command was executed.
func (r *Replay) swap(s step) error {
	a, _ := strconv.Atoi(string(s.args[1])) // VegaDB refuses the command if they are no numbers
	b, _ := strconv.Atoi(string(s.args[2]))
	if err := r.state.moveTo(a); err != nil {
		return err
	}
	if err := r.state.do(a, s.args...); err != nil {
		return err
	}
	r.state.at.home = b
	return nil
}

// isRefusal reports whether VegaDB has replied with an error.
func isRefusal(err error) bool {
	_, refused := errors.AsType[resp.ServerError](err)
	return refused
}

// isRepetition reports whether a FUNCTION command has failed only because an interrupted Run has
// executed it already.
func isRepetition(err error) bool {
	return isRefusal(err) && slices.ContainsFunc([]string{"already exists", "Library not found"},
		func(text string) bool { return strings.Contains(err.Error(), text) })
}

// failedStep is a command that VegaDB has refused.
type failedStep struct {
	*step
	err error
}

func (r *Replay) describe(f failedStep) error {
	return fmt.Errorf("%s before byte %d: %.40q: %w", r.name, f.end, f.logged, f.err)
}

// report returns an error about the failed commands, unless the load may skip them.
func (r *Replay) report(failed []failedStep) error {
	if len(failed) > 0 && !r.Load.SkipBad {
		for _, f := range failed[1:] { // the next Run continues behind them
			r.Tell("%v", r.describe(f))
		}
		return fmt.Errorf("%w (--on-error skip goes on after such commands)", r.describe(failed[0]))
	}
	for _, f := range failed {
		r.Progress.Bad.Add(1)
		if r.Load.OnBad != nil {
			r.Load.OnBad(r.describe(f))
		}
	}
	return nil
}
