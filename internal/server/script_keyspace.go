package server

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// KEYS, SCAN, DBSIZE, FLUSHDB and FLUSHALL in scripts and transactions. They see the node's keys together with the changes of the copies.

var (
	errListApart = &resp.Error{Code: "CROSSSLOT", Text: "a script or transaction reaches one partition of this cluster: it can only list keys with a pattern that begins with a {tag}"}
)

// aboutAllKeys reports whether a command is one of this file.
func aboutAllKeys(spec *command.Spec) bool {
	return spec.Parent == nil && slices.Contains([]string{"keys", "scan", "dbsize", "flushdb", "flushall"}, spec.Name)
}

// listedSlot returns a slot of the one partition that has all keys which the command is about. Example: KEYS {shop}:* is about the slot of "shop".
func listedSlot(slots *ring.Table, spec *command.Spec, args [][]byte) (uint16, error) {
	var pattern []byte
	switch spec.Name {
	case "keys":
		pattern = args[1]
	case "scan":
		o, _ := parseScan(args, 1) // the command itself reports wrong arguments
		pattern = o.Pattern
	}
	prefix := command.LiteralPrefix(pattern)
	if slots.Len() > 1 && !ring.HasTag(prefix) {
		return 0, errListApart
	}
	return slotOfKey(prefix), nil
}

// onAllKeys executes a command for which aboutAllKeys is true.
func (d *scriptData) onAllKeys(spec *command.Spec, args [][]byte) error {
	if d.srv.local.Clustered() {
		slots := d.srv.slots.Load()
		slot, err := listedSlot(slots, spec, args)
		if err == nil {
			err = d.settle(d.srv.partitions[slots.OfSlot(slot)], slot)
		}
		if err != nil {
			return err
		}
	}
	if err := d.holdWrites(); err != nil {
		d.broken = err
		return err
	}
	defer func() {
		for _, p := range d.srv.present() {
			d.until = max(d.until, p.Latest())
		}
	}()
	switch spec.Name {
	case "keys":
		return d.listKeys(args)
	case "scan":
		return d.scanKeys(args)
	case "flushdb":
		return d.flush(args, d.database)
	case "flushall":
		return d.flush(args, database.All)
	}
	d.w.Int(d.countKeys())
	return nil
}

// reaches reports whether the job can use the keys of a partition.
func (d *scriptData) reaches(p *node.Partition) bool { return d.home == nil || p == d.home }

// walk is Server.scan for the entries as the job sees them. Those that jobs have created come at the end.
func (d *scriptData) walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64) {
	visitCopy := func(key []byte) {
		if _, _, found := d.Find(key, &d.entry); found {
			visit(&d.entry)
		}
	}
	next = d.srv.scan(only, cursor, limit, d.reaches, func(e *store.Entry) {
		switch _, copied := d.places[string(e.Key)]; {
		case command.Expired(e.ExpireAt, d.now):
		case copied:
			visitCopy(e.Key)
		default:
			visit(e)
		}
	})
	for i := 0; next == 0 && i < len(d.used); i++ {
		if k := &d.used[i]; k.version == 0 {
			visitCopy([]byte(k.key))
		}
	}
	return next
}

func (d *scriptData) newKeyList(pattern *command.Pattern, kind []byte) *keyList {
	return &keyList{now: d.now, db: d.database, user: cmp.Or(d.user, auth.Everybody()), pattern: pattern, kind: kind, table: d.srv.table}
}

func (d *scriptData) listKeys(args [][]byte) error {
	pattern, bad := command.CompilePattern(args[1])
	if bad != nil {
		return bad
	}
	keys := d.newKeyList(pattern, nil)
	counted := 0
	defer func() { d.memory.bytes -= counted }() // the caller counts the reply
	for cursor := uint64(0); ; {
		cursor = d.walk(&store.Filter{Database: keys.db}, cursor, keyStep, keys.visit)
		keys.compare()
		if err := d.reserve(len(keys.found.Buf) - counted); err != nil {
			return err
		}
		counted = len(keys.found.Buf)
		switch {
		case d.hold.expired.Load():
			return errHeldTooLong
		case cursor == 0:
			writeKeyList(&d.w, &keys.found, keys.n)
			return nil
		}
	}
}

func (d *scriptData) scanKeys(args [][]byte) error {
	o, bad := parseScan(args, len(d.srv.partitions))
	if bad != nil {
		return bad
	}
	keys := d.newKeyList(o.Glob, o.Kind)
	next := keys.page(o, d.walk)
	writeScan(&d.w, next, len(d.srv.partitions), keys.n, keys.found.Buf)
	return nil
}

// countKeys answers DBSIZE. As outside of a script, it counts expired keys that are not deleted yet, but not after a flush.
func (d *scriptData) countKeys() (n int64) {
	flushed := d.flushed[d.database]
	if !flushed {
		n = d.srv.keys(d.database, d.reaches)
	}
	for _, k := range d.used {
		key := []byte(k.key)
		if db, _ := database.Split(key); db == d.database {
			_, _, found := d.Find(key, &d.entry)
			n += int64(BoolInt(found) - BoolInt(k.version != 0 && !flushed))
		}
	}
	return n
}

// flush deletes each key of a database, or of all. If they are too many, the whole job fails.
func (d *scriptData) flush(args [][]byte, db int) error {
	if bad := checkFlush(args); bad != nil {
		return bad
	}
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		var keys [][]byte
		cursor = d.walk(&store.Filter{Database: db}, cursor, keyStep, func(e *store.Entry) {
			if its, _ := database.Split(e.Key); its == db || db == database.All {
				keys = append(keys, bytes.Clone(e.Key))
			}
		})
		for i, key := range keys {
			if err := d.writeOne(d.srv.table.Find("del"), key, keys[i:i+1], func(int, *command.Result) {}); err != nil {
				d.broken = err
				return err
			}
		}
		if d.hold.expired.Load() {
			return errHeldTooLong
		}
	}
	for i := range d.flushed {
		d.flushed[i] = d.flushed[i] || i == db || db == database.All
	}
	d.w.OK()
	return nil
}
