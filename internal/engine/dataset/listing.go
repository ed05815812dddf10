package dataset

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
	"github.com/prakashpandey/vegadb/internal/protocol/glob"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// KEYS, SCAN and their relatives. They work in the same way on the node's tables and in a workspace.

const (
	// KeyStep is how many entries are visited before their keys are compared.
	KeyStep = 64
	// MaxSkippedInPage limits the work that one SCAN spends on other databases.
	MaxSkippedInPage = 4 * store.MaxSkipped
)

// KeySource has the keys of a listing.
type KeySource interface {
	// Walk visits about limit entries from a cursor on, and returns the next cursor; 0 at the end.
	Walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64)
	// Failure returns an error if the listing must end, or would be wrong.
	Failure() error
}

// Listing is the KeySource of the node's tables. In a cluster, it includes the partitions that this
// node leads, so that the results of all nodes add up to everything.
type Listing struct {
	data         *Dataset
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

// NewListing returns a Listing. The arguments are explained at its fields.
func (d *Dataset) NewListing(clustered, fromReplicas, strict bool) *Listing {
	return &Listing{data: d, clustered: clustered, fromReplicas: fromReplicas, strict: strict}
}

// Includes reports whether the keys of p belong to the listing.
func (l *Listing) Includes(p *node.Partition) bool {
	n := l.data.Node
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

// HasGap reports whether Includes has left out a partition without a known leader.
func (l *Listing) HasGap() bool { return l.gap }

// Walk implements KeySource.
func (l *Listing) Walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
	return l.data.Scan(only, cursor, limit, l.Includes, visit)
}

// Failure implements KeySource.
func (l *Listing) Failure() error {
	switch {
	case l.gap:
		return errGap
	case l.data.Ctx.Err() != nil:
		return request.ErrShutdown
	}
	return nil
}

// KeyFilter selects the keys for a client. It copies keys while their stripe is locked, and compares
// them with the pattern afterwards. So a slow comparison does not block other clients.
type KeyFilter struct {
	Commands *command.Table
	Now      int64 // unix ms
	Database int
	User     *auth.User
	pattern  *glob.Pattern         // nil: all keys
	typeName []byte                // nil: all types
	inSlot   func(key []byte) bool // nil: all slots

	compared int    // bytes
	buf      []byte // keys that were not compared yet
	ends     []int  // end of each key in buf
}

// sees reports whether an entry exists for the client.
func (f *KeyFilter) sees(e *store.Entry) bool {
	db, _ := database.Split(e.Key)
	return db == f.Database && !command.Expired(e.ExpireAt, f.Now) && f.User.SeesKey(e.Key)
}

// visit copies the key of an entry that may match.
func (f *KeyFilter) visit(e *store.Entry) {
	_, key := database.Split(e.Key)
	switch {
	case !f.sees(e), !f.pattern.MayMatch(key):
	case f.inSlot != nil && !f.inSlot(key):
	case f.typeName != nil && !strings.EqualFold(string(f.typeName), f.Commands.TypeName(e.Kind)):
	default:
		f.buf = append(f.buf, key...)
		f.ends = append(f.ends, len(f.buf))
	}
}

// key returns one of the copied keys.
func (f *KeyFilter) key(i int) []byte {
	from := 0
	if i > 0 {
		from = f.ends[i-1]
	}
	return f.buf[from:f.ends[i]]
}

// moveMatches adds the copied keys that match to a list. No lock is held.
func (f *KeyFilter) moveMatches(list *request.KeyList) {
	for i := range f.ends {
		if key := f.key(i); f.pattern.Match(key) {
			list.Add(key)
		}
	}
	f.compared += len(f.buf)
	f.buf = f.buf[:0]
	f.ends = f.ends[:0]
}

// ListKeys executes KEYS.
func (d *Dataset) ListKeys(w *resp.Writer, args [][]byte, f *KeyFilter, from KeySource, account resp.Account) error {
	pattern, invalid := glob.Compile(args[1])
	if invalid != nil {
		return invalid
	}
	f.pattern = pattern
	var list request.KeyList
	defer list.Release(account)
	slots := d.Slots.Load()
	for cursor := uint64(0); ; {
		cursor = from.Walk(&store.Filter{Database: f.Database}, cursor, KeyStep, f.visit)
		f.moveMatches(&list)
		if err := cmp.Or(list.Charge(account, 0, d.Live.Current().OutputLimit), from.Failure()); err != nil {
			return err
		}
		if cursor == 0 {
			break
		}
		runtime.Gosched() // let other connections run first
	}
	if d.Slots.Load() != slots {
		if err := list.RemoveRepeats(account); err != nil {
			return err
		}
	}
	list.Write(w)
	return nil
}

// ScanKeys executes SCAN. COUNT is only a hint: a page with large keys ends earlier.
func (d *Dataset) ScanKeys(w *resp.Writer, args [][]byte, f *KeyFilter, from KeySource) error {
	scan, invalid := request.ParseScan(args)
	if invalid != nil {
		return invalid
	}
	var list request.KeyList
	cursor := f.scanPage(&scan, &list, from.Walk)
	if err := from.Failure(); err != nil {
		return err
	}
	list.WriteScan(w, cursor)
	return nil
}

// scanPage adds the keys of one page to a list, and returns the next cursor. walk is as KeySource.Walk.
func (f *KeyFilter) scanPage(scan *request.Scan, list *request.KeyList,
	walk func(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64,
) uint64 {
	f.pattern = scan.Glob
	f.typeName = scan.Type
	only := store.Filter{Database: f.Database}
	cursor := scan.Cursor
	for left := scan.Count; left > 0; left -= KeyStep {
		cursor = walk(&only, cursor, min(left, KeyStep), f.visit)
		f.moveMatches(list)
		if cursor == 0 || f.compared > request.ScanPageBytes || only.Skipped > MaxSkippedInPage {
			break
		}
	}
	return cursor
}

// ScanCluster executes CLUSTERSCAN. It redirects the client if the listing lacks the cursor's partition.
func (d *Dataset) ScanCluster(w *resp.Writer, args [][]byte, f *KeyFilter, l *Listing) error {
	scan, invalid := request.ParseClusterScan(args, d.Slots.Load())
	if invalid != nil {
		return invalid
	}
	var list request.KeyList
	next := scan.Cursor
	if !scan.Begins {
		p := d.Partitions[request.CursorPartition(next)]
		f.inSlot = scan.Includes
		walk := func(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) uint64 {
			if request.CursorPartition(cursor) != p.Number {
				return cursor // the next partition may be on another node
			}
			return d.ScanPartition(only, cursor, limit, visit)
		}
		included := l.Includes(p)
		if included {
			next = f.scanPage(&scan.Scan, &list, walk)
		}
		if !included || !l.Includes(p) { // a replica that is removed meanwhile may have lost keys
			return ClientError(cmp.Or(d.Node.Leader(p), node.NoLeaderError(p.Number)), scan.Slot)
		}
	}
	scan.WriteReply(w, &list, next, d.Slots.Load())
	return nil
}

// RandomKey executes RANDOMKEY. It chooses a partition by its size, and a place in it by chance. After
// a million entries of other databases or users, it gives up.
func (d *Dataset) RandomKey(w *resp.Writer, f *KeyFilter, l *Listing) error {
	const atOnce, most = 16, 1 << 20 // entries
	partitions, first := d.Present(), 0
	total := d.CountKeys(f.Database, l.Includes)
	for at := rand.Int64N(max(total, 1)); first < len(partitions)-1; first++ {
		at -= d.CountKeys(f.Database, func(p *node.Partition) bool { return p.Number == first && l.Includes(p) })
		if at < 0 {
			break
		}
	}
	only := store.Filter{Database: f.Database}
	cursor := rand.Uint64N(1<<placeBits) << tagBits
	// The first partition comes again at the end.
	for i, visited := 0, 0; i <= len(partitions) && total > 0 && len(f.ends) == 0; visited += atOnce {
		if visited+only.Skipped >= most {
			break
		}
		p := partitions[(first+i)%len(partitions)]
		if l.Includes(p) {
			cursor = p.Table.ScanOnly(&only, cursor, atOnce, func(entry *store.Entry) {
				if d.belongs(entry, p.Number) {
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
	if err := l.Failure(); err != nil {
		return err
	}
	f.writeRandom(w)
	return nil
}

// RandomKeyOf is RandomKey for the keys of other nodes, too. It chooses among the first keys from a random
// partition on.
func (d *Dataset) RandomKeyOf(w *resp.Writer, f *KeyFilter, from KeySource) error {
	const candidates = 256
	first := uint64(rand.IntN(len(d.Present()))) << request.CursorBits
	for _, cursor := range []uint64{first, 0} {
		for more := len(f.ends) == 0; more; more = cursor != 0 && len(f.ends) < candidates {
			cursor = from.Walk(&store.Filter{Database: f.Database}, cursor, KeyStep, f.visit)
			if err := from.Failure(); err != nil {
				return err
			}
		}
	}
	f.writeRandom(w)
	return nil
}

// writeRandom writes one of the copied keys, or null.
func (f *KeyFilter) writeRandom(w *resp.Writer) {
	if len(f.ends) == 0 {
		w.Null()
	} else {
		w.Bulk(f.key(rand.IntN(len(f.ends))))
	}
}

// ListSlot executes CLUSTER COUNTKEYSINSLOT and CLUSTER GETKEYSINSLOT, as far as this node has the slot.
func (d *Dataset) ListSlot(w *resp.Writer, args [][]byte, f *KeyFilter, account resp.Account) error {
	slot, limit, invalid := request.ParseSlotListing(args)
	if invalid != nil {
		return invalid
	}
	onlyCounts := len(args) == 3
	p := d.Partitions[d.Slots.Load().OfSlot(slot)]
	var list request.KeyList
	defer list.Release(account)
	n := 0
	visit := func(entry *store.Entry) {
		if n >= limit || ring.Slot(entry.Key) != slot || !f.sees(entry) {
			return
		}
		n++
		if !onlyCounts {
			_, key := database.Split(entry.Key)
			list.Add(key)
		}
	}
	for cursor, more := uint64(0), true; more && n < limit && d.Node.Holds(p); more = cursor != 0 {
		cursor = p.Table.Scan(cursor, KeyStep, visit)
		if err := list.Charge(account, 0, d.Live.Current().OutputLimit); err != nil {
			return err
		}
		if d.Ctx.Err() != nil {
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
