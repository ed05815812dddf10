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

// Keys provides access to this server's data during one Step.
type Keys interface {
	// Version returns the version of key, or 0 if the key does not exist.
	Version(key []byte) (uint64, error)
	// Unchanged reports whether key still has the given version.
	Unchanged(key []byte, version uint64) (bool, error)
	// Execute runs the named single-key command and returns its reply in RESP2.
	Execute(name string, key []byte) (reply []byte)
}

// A Step calls run and makes all commands that run executes take effect atomically. It may call run
// more than once, for example after a conflict.
type Step func(run func(Keys) error) error

// A Migration is a MIGRATE command in progress. It moves the keys in batches: it fetches a batch,
// restores it on the target, and then removes the confirmed keys from this server. No locks are
// held in between, so a key that another client modifies in the meantime is sent again instead of
// being removed.
type Migration struct {
	step     Step
	keys     []migratingKey
	target   target
	copy     bool
	replace  bool
	replyErr error // first error reply from the target
}

// A migratingKey is a key that is being moved.
type migratingKey struct {
	key      []byte // the key in its stored form
	version  uint64
	value    []byte // result of DUMP; nil if the key does not exist
	ttl      int64  // in milliseconds; 0 if the key does not expire
	copied   bool   // an older value has already been sent to the target
	restored bool   // the target has confirmed the value
}

const (
	maxBatchBytes = 16 << 20 // limit on a batch's values; a batch has at least one key
	maxRetries    = 16       // how often to retry keys that were modified concurrently
)

var errMigrateChanged = resp.NewError("TRYAGAIN",
	"other clients keep modifying the keys; they are still on this server, and the target may have older values")

// New validates the arguments of a MIGRATE command and returns a Migration. The caller must not
// modify the arguments afterward.
func New(c request.Command, n network.Network, step Step) (*Migration, error) {
	m := &Migration{step: step, target: target{network: n}}
	if err := m.parse(c.Args); err != nil {
		return nil, err
	}
	for key := range c.Keys {
		m.keys = append(m.keys, migratingKey{key: key})
	}
	return m, nil
}

// Run performs the migration. It either writes the reply to w or returns an error.
func (m *Migration) Run(ctx context.Context, w *resp.Writer) error {
	found, err := m.move(ctx, m.keys)
	m.target.close()
	if err := cmp.Or(err, m.replyErr); err != nil {
		return err
	}
	if found {
		w.OK()
	} else {
		w.Simple("NOKEY")
	}
	return nil
}

// parse parses the arguments of MIGRATE host port key db timeout [options]. The keys themselves are
// extracted by New.
func (m *Migration) parse(args [][]byte) error {
	t := &m.target
	// The options follow the command name and its five fixed arguments.
	for i := 6; i < len(args); i++ {
		switch remaining := len(args) - i - 1; {
		case resp.EqualFold(args[i], "copy"):
			m.copy = true
		case resp.EqualFold(args[i], "replace"):
			m.replace = true
		case resp.EqualFold(args[i], "auth") && remaining >= 1:
			t.login = args[i+1 : i+2]
			i++
		case resp.EqualFold(args[i], "auth2") && remaining >= 2:
			t.login = args[i+1 : i+3]
			i += 2
		case resp.EqualFold(args[i], "keys"):
			if len(args[3]) > 0 {
				return resp.Err(
					"When using MIGRATE KEYS option, the key argument must be set to the empty string")
			}
			// All remaining arguments are keys, so stop parsing options.
			i = len(args)
		default:
			return request.ErrSyntax
		}
	}
	timeout, ok := resp.ParseInt(args[5])
	db, dbOK := resp.ParseInt(args[4])
	if !ok || !dbOK {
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

// maxMigrateMs caps the timeout, in milliseconds, so that a client cannot make the server wait
// indefinitely for an unresponsive target.
const maxMigrateMs = 10 * 60_000

// move transfers the keys to the target in batches, and reports whether any of them existed.
func (m *Migration) move(ctx context.Context, keys []migratingKey) (found bool, err error) {
	for tries := 0; len(keys) > 0; {
		n, err := m.fetch(keys)
		if err != nil {
			return found, err
		}
		batch := keys[:n]
		for i := range batch {
			found = found || batch[i].value != nil
		}
		restoreErr := m.target.restore(ctx, batch, m)
		changed, err := m.remove(batch)
		if err = cmp.Or(restoreErr, err); err != nil {
			return found, err
		}
		if keys = keys[n:]; len(changed) > 0 {
			tries++
			if tries > maxRetries {
				return found, errMigrateChanged
			}
			keys = append(changed, keys...)
		}
	}
	return found, nil
}

// ErrorOf converts a RESP error reply to an error.
func ErrorOf(reply []byte) error {
	code, text, _ := bytes.Cut(bytes.TrimSpace(bytes.TrimPrefix(reply, []byte("-"))), []byte(" "))
	return resp.NewError(string(code), string(text))
}

// fetch reads the next batch from the front of keys, and returns the number of keys in the batch.
func (m *Migration) fetch(keys []migratingKey) (n int, err error) {
	err = m.step(func(data Keys) error {
		size := 0
		for n = 0; n < len(keys) && size < maxBatchBytes; n++ {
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

// fetch reads the key's version, value and TTL.
func (k *migratingKey) fetch(data Keys) error {
	var err error
	k.version, err = data.Version(k.key)
	if err != nil {
		return err
	}
	k.value = nil
	k.restored = false
	reply := data.Execute("dump", k.key)
	// In RESP, "-" starts an error and "$-1" means that the key does not exist. Any other reply is
	// a length line, followed by the value and a final CRLF.
	switch head, rest, _ := bytes.Cut(reply, []byte("\r\n")); {
	case reply[0] == '-':
		return ErrorOf(reply)
	case string(head) != "$-1":
		k.value = rest[:len(rest)-2]
	}
	ttl := data.Execute("pttl", k.key)
	k.ttl, err = strconv.ParseInt(string(bytes.Trim(ttl, ":\r\n")), 10, 64)
	// PTTL is negative for a key without a TTL, whereas RESTORE expects 0.
	k.ttl = max(k.ttl, 0)
	if ttl[0] == '-' {
		return ErrorOf(ttl)
	}
	return err
}

// remove deletes the keys that the target has confirmed. Keys that were modified since they were
// fetched are not deleted, and are returned in changed.
func (m *Migration) remove(keys []migratingKey) (changed []migratingKey, err error) {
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

// appendCommand appends the command that brings the target's copy of the key up to date. It returns
// false if no command is needed.
func (k *migratingKey) appendCommand(w *resp.Writer, replace bool) bool {
	_, key := database.Split(k.key)
	switch {
	case k.value == nil && !k.copied:
		return false
	case k.value == nil: // another client deleted the key after it was copied
		writeCommand(w, []byte("DEL"), key)
	case replace || k.copied:
		writeCommand(w, []byte("RESTORE"), key, strconv.AppendInt(nil, k.ttl, 10), k.value, []byte("REPLACE"))
	default:
		writeCommand(w, []byte("RESTORE"), key, strconv.AppendInt(nil, k.ttl, 10), k.value)
	}
	return true
}

func writeCommand(w *resp.Writer, args ...[]byte) { w.Buf = resp.AppendCommand(w.Buf, args) }
