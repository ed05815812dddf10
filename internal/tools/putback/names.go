package putback

import (
	"bytes"
	"encoding/json"
	"iter"

	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// facts is the set of things that Put has learned about a key of the backup.
type facts uint64

const (
	selected  facts = 1 << iota // set for every key in a nameTable
	exists                      // the key was found in the cluster
	compared                    // its contents there have been compared with the backup
	differs                     // and were not equal
	lost                        // the key has lost its whole value since the time of the backup
	sent                        // the old value was passed to the loader
	late                        // but a client had created the key in the meantime
	uncertain                   // or an attempt with an unknown outcome had
	saved                       // the old value is stored under Options.SaveOld
	remains                     // the key was found in the cluster after the last write
)

func (f facts) has(all facts) bool { return f&all == all }

// isWritten reports whether Put has stored the old value, provided that the loader has succeeded.
func (f facts) isWritten() bool { return f.has(sent) && !f.has(late) }

// A nameTable holds the selected, unexpired keys of a backup. It uses an entry's version for the
// key's facts, and its value for the key's Contrast. It is safe for concurrent use.
type nameTable struct{ table *store.Table }

func newNameTable() nameTable { return nameTable{store.New(store.Options{Stripes: 1})} }

func (t nameTable) add(key []byte, expireAt int64) {
	stripe, hash := t.table.LockKey(key)
	defer stripe.Unlock()
	stripe.Put(hash, key, nil, store.Meta{Version: uint64(selected), ExpireAt: expireAt})
}

// facts returns the facts about key, which are empty if it is not in the table.
func (t nameTable) facts(key []byte) facts {
	stripe, hash := t.table.LockKey(key)
	defer stripe.Unlock()
	var e store.Entry
	if !stripe.Find(hash, key, &e) {
		return 0
	}
	return facts(e.Version)
}

// note adds to the facts about key, and reports whether the key is in the table.
func (t nameTable) note(key []byte, f facts) bool {
	return t.update(key, func(e *store.Entry) { e.Version |= uint64(f) })
}

func (t nameTable) remove(key []byte) {
	stripe, hash := t.table.LockKey(key)
	defer stripe.Unlock()
	stripe.Delete(hash, key)
}

// forget removes some of the facts about key.
func (t nameTable) forget(key []byte, f facts) {
	t.update(key, func(e *store.Entry) { e.Version &^= uint64(f) })
}

func (t nameTable) setContrast(key []byte, c *Contrast) {
	encoded, _ := json.Marshal(c) // cannot fail for this type
	t.update(key, func(e *store.Entry) { e.Value = encoded })
}

func (t nameTable) update(key []byte, change func(*store.Entry)) bool {
	stripe, hash := t.table.LockKey(key)
	defer stripe.Unlock()
	var e store.Entry
	if !stripe.Find(hash, key, &e) {
		return false
	}
	e.Value = bytes.Clone(e.Value)
	change(&e)
	stripe.Put(hash, key, e.Value, store.Meta{Version: e.Version, ExpireAt: e.ExpireAt})
	return true
}

// A name is a copy of one entry of a nameTable.
type name struct {
	key      []byte // in its stored form
	facts    facts
	expireAt int64
	contrast []byte
}

// all iterates over the table in no particular order. No keys may be added meanwhile.
func (t nameTable) all() iter.Seq[name] {
	const pageSize = 256
	return func(yield func(name) bool) {
		var page []name
		for cursor, more := uint64(0), true; more; more = cursor != 0 {
			page = page[:0]
			cursor = t.table.Scan(cursor, pageSize, func(e *store.Entry) {
				page = append(page, name{bytes.Clone(e.Key), facts(e.Version), e.ExpireAt, bytes.Clone(e.Value)})
			})
			for _, n := range page {
				if !yield(n) {
					return
				}
			}
		}
	}
}
