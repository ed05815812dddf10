package server

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/script"
)

const (
	// scriptMemory limits one script: its Lua values, its reply, and its part of scriptData.
	// Valkey's test of cmsgpack keeps about 70 MiB in gopher-lua's tables.
	scriptMemory = 80 << 20
	// maxCodeBytes limits the cache of scripts, and the function libraries.
	maxCodeBytes = 64 << 20
	// valueCopies is how often a script has a value in memory while it reads or writes it. Its limit
	// is higher by that many times its largest value, so that it can use every value.
	valueCopies = 5
	// maxScriptData limits the copies, writes and replies of a transaction or of a batch of jobs.
	maxScriptData = 256 << 20

	// dataStep is the unit in which jobs charge buffer-limit. Their first step is free, so that small
	// jobs work when it is used up.
	dataStep = 128 << 10
	// usedKeyBytes is the memory of a used key beside the copies of its name, and messageBytes that of
	// a message beside its channel and payload.
	usedKeyBytes = 192
	messageBytes = 96
)

var errScriptLarge = &resp.Error{Code: "ERR", Text: "the values that the script uses and writes exceed 256 MiB"}

// jobMemory counts the memory of a scriptData and of its running script, in bytes. It implements
// script.Budget.
type jobMemory struct {
	srv     *Server
	account budget.Account
	bytes   int // of copies, keys, writes, messages and replies
	charged int // the part of the account that covers bytes
	copies  int // the size of the table of copies that bytes includes

	// Of the running script.
	control *script.Control // nil: none is running
	before  int             // bytes at its start
	largest int             // value among its arguments, copies and the replies that it got
}

// Take implements script.Budget.
func (m *jobMemory) Take(n int) error { return m.srv.takeBuffers(&m.account, n) }

// TakeSpare implements script.Budget.
func (m *jobMemory) TakeSpare(n int) bool {
	return m.srv.buffers.Used()+int64(n) < m.srv.buffers.Limit()/4 && m.account.Take(n)
}

// Give implements script.Budget.
func (m *jobMemory) Give(n int) { m.account.Give(n) }

// jobPayer is the resp.Account of the replies to a job's reads.
type jobPayer struct{ *jobMemory }

func (p jobPayer) Take(n int) bool { return p.jobMemory.Take(n) == nil }

// reset returns the memory of all jobs.
func (m *jobMemory) reset() {
	if m.charged > 0 {
		m.Give(m.charged)
	}
	m.bytes, m.charged = 0, 0
}

// noteValue raises the limit of the running script for a value of n bytes.
func (m *jobMemory) noteValue(n int) {
	if n > m.largest {
		m.largest = min(n, int(m.srv.live.Current().MaxValueBytes))
	}
}

// elsewhere is script.Input.Elsewhere.
func (m *jobMemory) elsewhere() int { return m.bytes - m.before - valueCopies*m.largest }

// take counts n more bytes, or returns the error of the limit that they would exceed.
func (m *jobMemory) take(n int) error {
	switch {
	case m.control != nil && m.elsewhere()+n > scriptMemory:
		return script.ErrMemory
	case m.bytes+n > maxScriptData:
		return errScriptLarge
	}
	if missing := (m.bytes+n)/dataStep*dataStep - m.charged; missing > 0 {
		if err := m.Take(missing); err != nil {
			return err
		}
		m.charged += missing
	}
	m.bytes += n
	return nil
}

// reserve must be called before a job allocates n bytes that stay until its commit. After an error,
// the whole job fails and writes nothing, also if a script catches the error.
func (d *scriptData) reserve(n int) error {
	err := d.memory.take(n)
	if err == nil {
		return nil
	}
	if d.memory.control != nil {
		d.memory.control.Stop(err)
	} else {
		d.broken = err
	}
	return err
}

// reserveGrowth counts what a write has added to the copies. That can be much more than the write
// itself: SETBIT k 100000000 1.
func (d *scriptData) reserveGrowth() error {
	grown := int(d.copiesSize.Used()) - d.memory.copies
	if grown <= 0 {
		return nil
	}
	d.memory.copies += grown
	return d.reserve(grown)
}

// reserveReply counts what has been added to the reply of a job.
func (d *scriptData) reserveReply(j *job) error {
	added := len(j.w.Buf) - d.replied
	d.replied = len(j.w.Buf)
	return d.reserve(max(added, 0))
}

// lacksBuffers reports whether a job has failed for lack of room in buffer-limit.
func lacksBuffers(err error) bool {
	return errors.Is(err, errBuffersFull) || errors.Is(err, errBuffersTooSmall) || errors.Is(err, errEvicted)
}

// largest returns the running script that holds the most memory, and its bytes. ending is the memory
// of scripts that were told to stop.
func (x *scripts) largest() (found *script.Control, most, ending int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for c, run := range x.running {
		switch held := run.account.Held(); {
		case c.Cause() != nil:
			ending += held
		case held > most:
			found, most = c, held
		}
	}
	return found, most, ending
}

// compileBudget is the script.Budget of compilations. Each is judged by its own size.
type compileBudget struct{ srv *Server }

func (b compileBudget) Take(n int) error {
	var own budget.Account
	own.Open(b.srv.buffers)
	return b.srv.takeBuffers(&own, n)
}

func (b compileBudget) TakeSpare(int) bool { return false }
func (b compileBudget) Give(n int)         { b.srv.buffers.Give(n) }

// codeBytes returns the limit of the script cache. The function libraries have the same one.
func (s *Server) codeBytes() int { return int(min(maxCodeBytes, s.buffers.Limit()/8)) }

// engineOptions returns the limits of the server's scripts. idle is the number of slots.
func (s *Server) engineOptions(idle int) script.Options {
	return script.Options{
		Version: redisVersion, MaxMemory: scriptMemory, IdleVMs: idle, Budget: compileBudget{s},
		CacheBytes:   s.codeBytes,
		CacheChanged: s.buffers.Add,
	}
}
