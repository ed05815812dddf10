package server

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// MIGRATE moves keys to another server: a Redis, a Valkey or a VegaDB.
//
//	fetch     DUMP and PTTL of some keys, with their versions          one job, which only reads
//	restore   RESTORE at the target                                    no lock is held
//	remove    DEL of the keys that the target has confirmed            one job; only those that still have their versions
//
// Redis does nothing else meanwhile. Here, other clients may change a key between the steps. Then it is copied again, so the target has the last
// value before the key disappears here. After any error, a key is still here, and perhaps at both places.

// migration is a MIGRATE that is being executed.
type migration struct {
	srv     *Server
	job     job // with the place of the keys; each step is a copy of it
	target  migrateTarget
	copy    bool
	replace bool
	until   uint64 // log position that the reply depends on
	refusal error  // the target's first error reply
}

// migrant is a key on its way.
type migrant struct {
	key      []byte // as stored
	version  uint64
	value    []byte // as from DUMP; nil: the key is absent
	ttl      int64  // ms; 0: none
	copied   bool   // the target has an older value from here
	restored bool   // the target has confirmed the value
}

const (
	migrateBytes = 16 << 20 // values that are read at once, and at least one
	migrateTries = 16       // how often a key is copied again, because it was changed meanwhile
)

var errMigrateChanged = &resp.Error{Code: "TRYAGAIN", Text: "other clients change the keys all the time: they are still here, and the target may have older values"}

// newMigration checks the arguments of MIGRATE, and returns the keys.
func (s *Session) newMigration(args [][]byte) (*migration, []migrant, error) {
	m := &migration{srv: s.srv, target: migrateTarget{network: s.srv.opts.Network}}
	if err := m.parse(args); err != nil {
		return nil, nil, err
	}
	j, err := s.newJob(s.srv.table.Find("migrate"), args, nil)
	if err != nil {
		return nil, nil, err
	}
	m.job = *j
	list := s.srv.table.Find("migrate").KeysOf(args)
	keys := make([]migrant, list.Len())
	for i := range keys {
		keys[i].key = list.At(i)
	}
	return m, keys, nil
}

func (m *migration) parse(args [][]byte) error {
	t := &m.target
	for i := 6; i < len(args); i++ {
		switch left := len(args) - i - 1; {
		case resp.EqualFold(args[i], "copy"):
			m.copy = true
		case resp.EqualFold(args[i], "replace"):
			m.replace = true
		case resp.EqualFold(args[i], "auth") && left >= 1:
			t.login, i = args[i+1:i+2], i+1
		case resp.EqualFold(args[i], "auth2") && left >= 2:
			t.login, i = args[i+1:i+3], i+2
		case resp.EqualFold(args[i], "keys"):
			if len(args[3]) > 0 {
				return &resp.Error{Code: "ERR", Text: "When using MIGRATE KEYS option, the key argument must be set to the empty string"}
			}
			i = len(args)
		default:
			return errSyntax
		}
	}
	timeout, ok := resp.ParseInt(args[5])
	db, number := resp.ParseInt(args[4])
	if !ok || !number {
		return errNotInteger
	}
	if timeout <= 0 {
		timeout = 1000
	}
	port, _ := resp.ParseInt(args[2]) // as in Redis, nobody answers at port 0
	t.address, t.database = net.JoinHostPort(string(args[1]), strconv.FormatInt(port, 10)), db
	t.timeout = time.Duration(min(timeout, maxMigrateMs)) * time.Millisecond
	return nil
}

// maxMigrateMs limits how long a client can make the server wait for a target that does not answer.
const maxMigrateMs = 10 * 60_000

// run executes the migration and writes the reply.
func (m *migration) run(ctx context.Context, keys []migrant, w *resp.Writer) {
	found, err := m.move(ctx, keys)
	m.target.close()
	switch err = firstError(err, m.refusal); {
	case err != nil:
		w.Error(respError(err, m.job.slot))
	case found:
		w.OK()
	default:
		w.Simple("NOKEY")
	}
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// move moves all keys, and reports whether there was one.
func (m *migration) move(ctx context.Context, keys []migrant) (found bool, err error) {
	for tries := 0; len(keys) > 0; {
		n, err := m.fetch(keys)
		if err != nil {
			return found, err
		}
		batch := keys[:n]
		for i := range batch {
			found = found || batch[i].value != nil
		}
		failed := m.target.restore(ctx, batch, m)
		changed, err := m.remove(batch)
		if err = firstError(failed, err); err != nil {
			return found, err
		}
		if keys = keys[n:]; len(changed) > 0 {
			if tries++; tries > migrateTries {
				return found, errMigrateChanged
			}
			keys = append(changed, keys...)
		}
	}
	return found, nil
}

// step executes a job on the keys.
func (m *migration) step(run func(d *scriptData) error) error {
	j, answered := m.job, make(chan struct{})
	var failure error
	j.w, j.done = &resp.Writer{Proto: 2}, func() { close(answered) }
	j.run = func(_ context.Context, d *scriptData, _ *job) error {
		failure = run(d)
		return failure
	}
	m.srv.scripts.start(&j)
	<-answered // always, also when the server stops
	m.until = max(m.until, j.until)
	switch {
	case !j.failed:
		return nil
	case failure != nil:
		return failure
	case j.err != nil:
		return j.err
	}
	return replyError(j.w.Buf)
}

// replyError returns the error of an error reply.
func replyError(reply []byte) error {
	code, text, _ := bytes.Cut(bytes.TrimSpace(bytes.TrimPrefix(reply, []byte("-"))), []byte(" "))
	return &resp.Error{Code: string(code), Text: string(text)}
}

// fetch reads the first keys, and returns their number.
func (m *migration) fetch(keys []migrant) (n int, err error) {
	err = m.step(func(d *scriptData) error {
		size := 0
		for n = 0; n < len(keys) && size < migrateBytes; n++ {
			k := &keys[n]
			if err := d.fetch(k); err != nil {
				return err
			}
			size += len(k.value)
		}
		return nil
	})
	return n, err
}

// fetch reads a key.
func (d *scriptData) fetch(k *migrant) error {
	var err error
	if k.version, err = d.versionOf(k.key); err != nil {
		return err
	}
	k.value, k.restored = nil, false
	reply := d.call(nil, 2, [][]byte{[]byte("dump"), k.key})
	switch head, rest, _ := bytes.Cut(reply, []byte("\r\n")); {
	case reply[0] == '-':
		return replyError(reply)
	case string(head) != "$-1":
		k.value = rest[:len(rest)-2]
	}
	ttl := d.call(nil, 2, [][]byte{[]byte("pttl"), k.key})
	k.ttl, err = strconv.ParseInt(string(bytes.Trim(ttl, ":\r\n")), 10, 64)
	if k.ttl = max(k.ttl, 0); ttl[0] == '-' {
		return replyError(ttl)
	}
	return err
}

// versionOf returns the version of a key, 0 if it is absent.
func (d *scriptData) versionOf(key []byte) (uint64, error) {
	if err := d.copy(key); err != nil {
		return 0, err
	}
	for _, k := range d.used {
		if k.key == string(key) {
			return k.version, nil
		}
	}
	return 0, errors.New("a key that was copied is not in use")
}

// remove deletes the keys that the target has, and returns those that have changed meanwhile.
func (m *migration) remove(keys []migrant) (changed []migrant, err error) {
	if m.copy {
		return nil, nil
	}
	err = m.step(func(d *scriptData) error {
		changed = nil
		for _, k := range keys {
			if !k.restored {
				continue
			}
			same, err := d.unchanged([]watchedKey{{k.key, k.version}})
			if err != nil {
				return err
			}
			if !same {
				k.copied = true
				changed = append(changed, k)
			} else if reply := d.call(nil, 2, [][]byte{[]byte("del"), k.key}); reply[0] == '-' {
				return replyError(reply)
			}
		}
		return nil
	})
	return changed, err
}

// request appends the command with which the target gets the key. It returns false if there is nothing to do.
func (k *migrant) request(w *resp.Writer, replace bool) bool {
	_, key := database.Split(k.key)
	switch {
	case k.value == nil && !k.copied:
		return false
	case k.value == nil: // another client has deleted it meanwhile
		writeCommand(w, []byte("DEL"), key)
	case replace || k.copied:
		writeCommand(w, []byte("RESTORE"), key, strconv.AppendInt(nil, k.ttl, 10), k.value, []byte("REPLACE"))
	default:
		writeCommand(w, []byte("RESTORE"), key, strconv.AppendInt(nil, k.ttl, 10), k.value)
	}
	return true
}

func writeCommand(w *resp.Writer, args ...[]byte) {
	w.Array(len(args))
	for _, arg := range args {
		w.Bulk(arg)
	}
}
