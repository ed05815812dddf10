package engine

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"runtime"
	"strings"

	"github.com/prakashpandey/vegadb/internal/auth"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// KEYS, SCAN and their relatives. They work in the same way on the node's tables and in a workspace.

const (
	// keyStep is how many entries are visited before their keys are compared.
	keyStep = 64
	// maxSkippedInPage limits the work that one SCAN spends on other databases.
	maxSkippedInPage = 4 * store.MaxSkipped
)

// keySource has the keys of a listing.
type keySource interface {
	// walk visits about limit entries from a cursor on, and returns the next cursor; 0 at the end.
	walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64)
	// failure returns an error if the listing must end, or would be wrong.
	failure() error
}

// listing is the keySource of the node's tables. In a cluster, it includes the partitions that this
// node leads, so that the results of all nodes add up to everything.
type listing struct {
	engine       *Engine
	clustered    bool
	fromReplicas bool // include all partitions that this node has
	// strict: a partition without a known leader is a gap. A node without connection to the others
	// leads nothing, and an empty result would be wrong.
	strict bool
	gap    bool
}

var errGap = &resp.Error{
	Code: "CLUSTERDOWN",
	Text: "The leaders of some partitions are unknown, and their keys would be missing: " +
		"try again in a moment, or read from replicas (READONLY)",
}

func (e *Engine) newListing(clustered, fromReplicas, strict bool) *listing {
	return &listing{engine: e, clustered: clustered, fromReplicas: fromReplicas, strict: strict}
}

// includes reports whether the keys of p belong to the listing.
func (l *listing) includes(p *node.Partition) bool {
	n := l.engine.node
	switch {
	case !l.clustered:
		return true
	case l.fromReplicas:
		return n.Holds(p)
	case n.Leads(p):
		return true
	}
	l.gap = l.gap || l.strict && errors.Is(n.Leader(p), node.ErrNoLeader)
	return false
}

func (l *listing) walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
	return l.engine.scan(only, cursor, limit, l.includes, visit)
}

func (l *listing) failure() error {
	switch {
	case l.gap:
		return errGap
	case l.engine.ctx.Err() != nil:
		return request.ErrShutdown
	}
	return nil
}

// keyFilter selects the keys for a client. It copies keys while their stripe is locked, and compares
// them with the pattern afterwards. So a slow comparison does not block other clients.
type keyFilter struct {
	table    *command.Table
	now      int64 // unix ms
	db       int
	user     *auth.User
	pattern  *command.Pattern // nil: all keys
	typeName []byte           // nil: all types

	compared int    // bytes
	buf      []byte // keys that were not compared yet
	ends     []int  // end of each key in buf
}

// visit copies the key of an entry that may match.
func (f *keyFilter) visit(e *store.Entry) {
	db, key := database.Split(e.Key)
	switch {
	case db != f.db, command.Expired(e.ExpireAt, f.now), !f.user.AllowsKey(e.Key), !f.pattern.MayMatch(key):
	case f.typeName != nil && !strings.EqualFold(string(f.typeName), f.table.TypeName(e.Kind)):
	default:
		f.buf = append(f.buf, key...)
		f.ends = append(f.ends, len(f.buf))
	}
}

// key returns one of the copied keys.
func (f *keyFilter) key(i int) []byte {
	from := 0
	if i > 0 {
		from = f.ends[i-1]
	}
	return f.buf[from:f.ends[i]]
}

// moveMatches adds the copied keys that match to a list. No lock is held.
func (f *keyFilter) moveMatches(list *request.KeyList) {
	for i := range f.ends {
		if key := f.key(i); f.pattern.Match(key) {
			list.Add(key)
		}
	}
	f.compared += len(f.buf)
	f.buf = f.buf[:0]
	f.ends = f.ends[:0]
}

// listKeys executes KEYS.
func (e *Engine) listKeys(w *resp.Writer, args [][]byte, f *keyFilter, from keySource, account resp.Account) error {
	pattern, invalid := command.CompilePattern(args[1])
	if invalid != nil {
		return invalid
	}
	f.pattern = pattern
	var list request.KeyList
	defer list.Release(account)
	for cursor := uint64(0); ; {
		cursor = from.walk(&store.Filter{Database: f.db}, cursor, keyStep, f.visit)
		f.moveMatches(&list)
		if err := cmp.Or(list.Charge(account, 0, e.live.Current().OutputLimit), from.failure()); err != nil {
			return err
		}
		if cursor == 0 {
			list.Write(w)
			return nil
		}
		runtime.Gosched() // let other connections run first
	}
}

// scanKeys executes SCAN. COUNT is only a hint: a page with large keys ends earlier.
func (e *Engine) scanKeys(w *resp.Writer, args [][]byte, f *keyFilter, from keySource) error {
	scan, invalid := request.ParseScan(args, len(e.partitions))
	if invalid != nil {
		return invalid
	}
	f.pattern = scan.Glob
	f.typeName = scan.Type
	var list request.KeyList
	only := store.Filter{Database: f.db}
	cursor := scan.Cursor
	for left := scan.Count; left > 0; left -= keyStep {
		cursor = from.walk(&only, cursor, min(left, keyStep), f.visit)
		f.moveMatches(&list)
		if cursor == 0 || f.compared > request.ScanPageBytes || only.Skipped > maxSkippedInPage {
			break
		}
	}
	if err := from.failure(); err != nil {
		return err
	}
	list.WriteScan(w, cursor, len(e.partitions))
	return nil
}

// randomKey executes RANDOMKEY. It chooses a partition by its size, and a place in it by chance. After
// a million entries of other databases or users, it gives up.
func (e *Engine) randomKey(w *resp.Writer, f *keyFilter, l *listing) error {
	const atOnce, most = 16, 1 << 20 // entries
	partitions, first := e.present(), 0
	total := e.CountKeys(f.db, l.includes)
	for at := rand.Int64N(max(total, 1)); first < len(partitions)-1; first++ {
		at -= e.CountKeys(f.db, func(p *node.Partition) bool { return p.Number == first && l.includes(p) })
		if at < 0 {
			break
		}
	}
	only := store.Filter{Database: f.db}
	cursor := rand.Uint64N(1<<placeBits) << tagBits
	// The first partition comes again at the end.
	for i, visited := 0, 0; i <= len(partitions) && total > 0 && len(f.ends) == 0; visited += atOnce {
		if visited+only.Skipped >= most {
			break
		}
		p := partitions[(first+i)%len(partitions)]
		if l.includes(p) {
			cursor = p.Table.ScanOnly(&only, cursor, atOnce, func(entry *store.Entry) {
				if e.belongs(entry, p.Number) {
					f.visit(entry)
				}
			})
		} else {
			cursor = 0
		}
		if cursor == 0 {
			i++
		}
	}
	if err := l.failure(); err != nil {
		return err
	}
	if len(f.ends) == 0 {
		w.Null()
	} else {
		w.Bulk(f.key(rand.IntN(len(f.ends))))
	}
	return nil
}

// listSlot executes CLUSTER COUNTKEYSINSLOT and CLUSTER GETKEYSINSLOT, as far as this node has the slot.
func (e *Engine) listSlot(w *resp.Writer, args [][]byte, f *keyFilter, account resp.Account) error {
	slot, limit, invalid := request.ParseSlotListing(args)
	if invalid != nil {
		return invalid
	}
	onlyCounts := len(args) == 3
	p := e.partitions[e.slots.Load().OfSlot(slot)]
	var list request.KeyList
	defer list.Release(account)
	n := 0
	visit := func(entry *store.Entry) {
		db, key := database.Split(entry.Key)
		if n >= limit || db != f.db || ring.Slot(entry.Key) != slot ||
			command.Expired(entry.ExpireAt, f.now) || !f.user.AllowsKey(entry.Key) {
			return
		}
		n++
		if !onlyCounts {
			list.Add(key)
		}
	}
	for cursor, more := uint64(0), true; more && n < limit && e.node.Holds(p); more = cursor != 0 {
		cursor = p.Table.Scan(cursor, keyStep, visit)
		if err := list.Charge(account, 0, e.live.Current().OutputLimit); err != nil {
			return err
		}
		if e.ctx.Err() != nil {
			return request.ErrShutdown
		}
		runtime.Gosched() // let other connections run first
	}
	if onlyCounts {
		w.Int(int64(n))
	} else {
		list.Write(w)
	}
	return nil
}
