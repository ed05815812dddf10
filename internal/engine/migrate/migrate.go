package migrate

import (
	"bytes"
	"cmp"
	"context"
	"net"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// Keys is the data of this server during one step.
type Keys interface {
	// Version returns the version of a key, or 0 if it is absent.
	Version(key []byte) (uint64, error)
	// Unchanged reports whether a key still has a version.
	Unchanged(key []byte, version uint64) (bool, error)
	// Execute executes a command with one key, and returns its reply in RESP2.
	Execute(name string, key []byte) (reply []byte)
}

// Step calls run so that all its commands take effect at one moment. It may call run several times.
type Step func(run func(Keys) error) error

// Migration is a MIGRATE that is being executed.
type Migration struct {
	step    Step
	keys    []migrant
	target  target
	copy    bool
	replace bool
	refusal error // the target's first error reply
}

// migrant is a key that is being moved.
type migrant struct {
	key      []byte // as stored
	version  uint64
	value    []byte // the reply of DUMP; nil if the key is absent
	ttl      int64  // in ms; 0 if the key does not expire
	copied   bool   // an earlier round has sent an older value to the target
	restored bool   // the target has confirmed the value
}

const (
	migrateBytes = 16 << 20 // limits the values of one round, which has at least one
	migrateTries = 16       // how often a key is copied again, because it was changed meanwhile
)

var errMigrateChanged = resp.NewError("TRYAGAIN",
	"other clients change the keys all the time: they are still here, and the target may have older values")

// New checks the arguments of MIGRATE, which must stay unchanged.
func New(c request.Command, n network.Network, step Step) (*Migration, error) {
	m := &Migration{step: step, target: target{network: n}}
	if err := m.parse(c.Args); err != nil {
		return nil, err
	}
	for key := range c.Keys {
		m.keys = append(m.keys, migrant{key: key})
	}
	return m, nil
}

// Run executes the migration, and writes its reply unless it returns an error.
func (m *Migration) Run(ctx context.Context, w *resp.Writer) error {
	found, err := m.move(ctx, m.keys)
	m.target.close()
	if err := cmp.Or(err, m.refusal); err != nil {
		return err
	}
	if found {
		w.OK()
	} else {
		w.Simple("NOKEY")
	}
	return nil
}

func (m *Migration) parse(args [][]byte) error {
	t := &m.target
	for i := 6; i < len(args); i++ {
		switch left := len(args) - i - 1; {
		case resp.EqualFold(args[i], "copy"):
			m.copy = true
		case resp.EqualFold(args[i], "replace"):
			m.replace = true
		case resp.EqualFold(args[i], "auth") && left >= 1:
			t.login = args[i+1 : i+2]
			i++
		case resp.EqualFold(args[i], "auth2") && left >= 2:
			t.login = args[i+1 : i+3]
			i += 2
		case resp.EqualFold(args[i], "keys"):
			if len(args[3]) > 0 {
				return resp.Err(
					"When using MIGRATE KEYS option, the key argument must be set to the empty string")
			}
			i = len(args)
		default:
			return request.ErrSyntax
		}
	}
	timeout, ok := resp.ParseInt(args[5])
	db, number := resp.ParseInt(args[4])
	if !ok || !number {
		return request.ErrNotInteger
	}
	if timeout <= 0 {
		timeout = 1000
	}
	port, _ := resp.ParseInt(args[2]) // as in Redis, an invalid port becomes 0, and the connection fails
	t.address = net.JoinHostPort(string(args[1]), strconv.FormatInt(port, 10))
	t.database = db
	t.timeout = time.Duration(min(timeout, maxMigrateMs)) * time.Millisecond
	return nil
}

// maxMigrateMs limits how long a client can make the server wait for a target that does not answer.
const maxMigrateMs = 10 * 60_000

// move moves all keys, and reports whether there was one.
func (m *Migration) move(ctx context.Context, keys []migrant) (found bool, err error) {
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
		if err = cmp.Or(failed, err); err != nil {
			return found, err
		}
		if keys = keys[n:]; len(changed) > 0 {
			tries++
			if tries > migrateTries {
				return found, errMigrateChanged
			}
			keys = append(changed, keys...)
		}
	}
	return found, nil
}

// ErrorOf returns the error of an error reply.
func ErrorOf(reply []byte) error {
	code, text, _ := bytes.Cut(bytes.TrimSpace(bytes.TrimPrefix(reply, []byte("-"))), []byte(" "))
	return resp.NewError(string(code), string(text))
}

// fetch reads the first keys, and returns their number.
func (m *Migration) fetch(keys []migrant) (n int, err error) {
	err = m.step(func(data Keys) error {
		size := 0
		for n = 0; n < len(keys) && size < migrateBytes; n++ {
			k := &keys[n]
			if err := k.fetch(data); err != nil {
				return err
			}
			size += len(k.value)
		}
		return nil
	})
	return n, err
}

// fetch reads a key.
func (k *migrant) fetch(data Keys) error {
	var err error
	k.version, err = data.Version(k.key)
	if err != nil {
		return err
	}
	k.value = nil
	k.restored = false
	reply := data.Execute("dump", k.key)
	switch head, rest, _ := bytes.Cut(reply, []byte("\r\n")); {
	case reply[0] == '-':
		return ErrorOf(reply)
	case string(head) != "$-1":
		k.value = rest[:len(rest)-2]
	}
	ttl := data.Execute("pttl", k.key)
	k.ttl, err = strconv.ParseInt(string(bytes.Trim(ttl, ":\r\n")), 10, 64)
	k.ttl = max(k.ttl, 0)
	if ttl[0] == '-' {
		return ErrorOf(ttl)
	}
	return err
}

// remove deletes the keys that the target has, and returns those that have changed meanwhile.
func (m *Migration) remove(keys []migrant) (changed []migrant, err error) {
	if m.copy {
		return nil, nil
	}
	err = m.step(func(data Keys) error {
		changed = nil
		for _, k := range keys {
			if !k.restored {
				continue
			}
			same, err := data.Unchanged(k.key, k.version)
			if err != nil {
				return err
			}
			if !same {
				k.copied = true
				changed = append(changed, k)
			} else if reply := data.Execute("del", k.key); reply[0] == '-' {
				return ErrorOf(reply)
			}
		}
		return nil
	})
	return changed, err
}

// appendCommand appends the command with which the target gets the key. It returns false if there
// is nothing to do.
func (k *migrant) appendCommand(w *resp.Writer, replace bool) bool {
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

func writeCommand(w *resp.Writer, args ...[]byte) { w.Buf = resp.AppendCommand(w.Buf, args) }
