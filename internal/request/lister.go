package request

import (
	"bytes"
	"cmp"
	"math"
	"math/rand/v2"
	"runtime"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	// KeyStep is how many entries are visited before their keys are compared.
	KeyStep = 64
	// MaxSkippedInPage limits the work that one SCAN spends on other databases.
	MaxSkippedInPage = 4 * store.MaxSkipped

	// remoteStep replaces KeyStep if each step is a request to another node. One SCAN then takes up to
	// remoteScanSteps steps until it has found COUNT keys, because partitions may be empty and matches may be
	// rare.
	remoteStep      = 1000
	remoteScanSteps = 16
)

// KeySource has the keys of a Lister: a node's tables, the workspace of a script, or a whole cluster.
type KeySource interface {
	// Walk visits about limit entries from a cursor on. It returns the next cursor, or 0 at the end.
	Walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64)
	// Failure returns an error if the listing must end, or would be wrong.
	Failure() error
	// RandomCursor returns the cursor at which RANDOMKEY begins.
	RandomCursor(db int) uint64
}

// Lister executes one KEYS, SCAN or related command. It copies keys while their stripe is locked, and
// compares them with the pattern afterwards. So a slow comparison does not block other clients.
type Lister struct {
	Source      KeySource
	Remote      bool // each Walk is a request to another node
	Slots       func() *ring.Table
	Commands    *command.Table
	Account     resp.Account
	OutputLimit int64
	// Caller has the user, the database and the time.
	Caller
	// Args are the parsed arguments. The Source may use them to visit fewer entries.
	Args ClusterScan

	only     store.Filter
	list     KeyList
	compared int    // the bytes of keys that were compared with the pattern
	buf      []byte // keys that were not compared yet
	ends     []int  // end of each key in buf
}

// Execute writes the reply of a command, unless it returns an error.
func (l *Lister) Execute(w *resp.Writer, cmd Command) error {
	l.only.Database = l.Database
	defer l.list.Release(l.Account)
	switch cmd.Spec.Tag {
	case command.TagKeys:
		return l.keys(w, cmd.Args)
	case command.TagScan:
		return l.scan(w, cmd.Args)
	case command.TagClusterScan:
		return l.clusterScan(w, cmd.Args)
	case command.TagRandomKey:
		return l.randomKey(w)
	}
	return l.slot(w, cmd.Args)
}

// Sees reports whether an entry exists for the caller.
func (c *Caller) Sees(e *store.Entry) bool {
	db, _ := database.Split(e.Key)
	return db == c.Database && !command.Expired(e.ExpireAt, c.Now) && c.Rights().SeesKey(e.Key)
}

// visit copies the key of an entry that may match.
func (l *Lister) visit(e *store.Entry) {
	_, key := database.Split(e.Key)
	switch a := &l.Args; {
	case !l.Sees(e), !a.Glob.MayMatch(key):
	case a.OneSlot && ring.Slot(e.Key) != a.Slot:
	case a.Type != nil && !strings.EqualFold(string(a.Type), l.Commands.TypeName(e.Kind)):
	default:
		l.buf = append(l.buf, key...)
		l.ends = append(l.ends, len(l.buf))
	}
}

// step visits about limit entries, advances the cursor, and calls found for the keys that match.
func (l *Lister) step(cursor *uint64, limit int, found func(key []byte)) error {
	most := KeyStep
	if l.Remote {
		most = remoteStep
	}
	*cursor = l.Source.Walk(&l.only, *cursor, min(limit, most), l.visit)
	from := 0
	for _, to := range l.ends {
		if key := l.buf[from:to]; l.Args.Glob.Match(key) {
			found(key)
		}
		from = to
	}
	l.compared += len(l.buf)
	l.buf = l.buf[:0]
	l.ends = l.ends[:0]
	return l.Source.Failure()
}

// walk takes steps from a cursor on, while more returns true for the next cursor. It charges l.list.
func (l *Lister) walk(cursor uint64, found func(key []byte), more func(next uint64) bool) error {
	for {
		if l.Remote {
			// The next page arrives from another node before it can be counted, so it is charged in advance.
			if err := l.list.Charge(l.Account, ScanPageBytes, l.OutputLimit); err != nil {
				return err
			}
		}
		failure := l.step(&cursor, math.MaxInt, found)
		err := cmp.Or(failure, l.list.Charge(l.Account, 0, l.OutputLimit))
		if err != nil || cursor == 0 || !more(cursor) {
			return err
		}
		runtime.Gosched() // let other connections run first
	}
}

func (l *Lister) keys(w *resp.Writer, args [][]byte) error {
	if invalid := l.Args.parseOption([]byte("match"), args[1]); invalid != nil {
		return invalid
	}
	slots := l.Slots()
	err := l.walk(0, l.list.Add, func(uint64) bool { return true })
	if err == nil && (l.Remote || l.Slots() != slots) {
		err = l.list.RemoveRepeats(l.Account)
	}
	if err == nil {
		l.list.Write(w)
	}
	return err
}

func (l *Lister) scan(w *resp.Writer, args [][]byte) error {
	scan, invalid := ParseScan(args)
	if invalid != nil {
		return invalid
	}
	l.Args.Scan = scan
	next, err := l.page(false)
	if err == nil {
		l.list.WriteScan(w, next)
	}
	return err
}

// clusterScan executes CLUSTERSCAN. The Walk of the Source must stop at the end of a partition, because the next
// partition may be on another node.
func (l *Lister) clusterScan(w *resp.Writer, args [][]byte) (err error) {
	scan, invalid := ParseClusterScan(args, l.Slots())
	if invalid != nil {
		return invalid
	}
	l.Args = scan
	next := scan.Cursor
	if !scan.Begins {
		next, err = l.page(true)
	}
	if err == nil {
		scan.WriteReply(w, &l.list, next, l.Slots())
	}
	return err
}

// page adds the keys of one page to l.list. COUNT is only a hint: a page with large keys ends earlier.
func (l *Lister) page(onePartition bool) (next uint64, err error) {
	next = l.Args.Cursor
	count := l.Args.Count
	steps := (count + KeyStep - 1) / KeyStep
	if l.Remote {
		steps = remoteScanSteps
	}
	for range steps {
		err = l.step(&next, count-l.list.N, l.list.Add)
		full := l.list.N >= count || l.compared > ScanPageBytes || l.only.Skipped > MaxSkippedInPage
		left := onePartition && CursorPartition(next) != CursorPartition(l.Args.Cursor)
		if err != nil || next == 0 || full || left {
			break
		}
	}
	return next, err
}

// randomKey chooses among the first keys after a random cursor. It gives up after about a million entries of
// other databases or users.
func (l *Lister) randomKey(w *resp.Writer) error {
	const most, sample = 1 << 20, 16
	var keys [][]byte
	found := func(key []byte) { keys = append(keys, bytes.Clone(key)) }
	cursor := l.Source.RandomCursor(l.Database)
	for visited, ends := 0, 0; keys == nil && ends < 2 && visited+l.only.Skipped < most; visited += sample {
		if err := l.step(&cursor, sample, found); err != nil {
			return err
		}
		if cursor == 0 {
			ends++
		}
	}
	if keys == nil {
		w.Null()
	} else {
		w.Bulk(keys[rand.IntN(len(keys))])
	}
	return nil
}

// RandomPartition returns the cursor of the start of a random partition.
func RandomPartition(slots *ring.Table) uint64 { return uint64(rand.IntN(slots.Len())) << CursorBits }

// slot executes CLUSTER COUNTKEYSINSLOT and CLUSTER GETKEYSINSLOT.
func (l *Lister) slot(w *resp.Writer, args [][]byte) error {
	slot, limit, invalid := ParseSlotListing(args)
	if invalid != nil {
		return invalid
	}
	l.Args.Slot = slot
	l.Args.OneSlot = true
	partition := l.Slots().OfSlot(slot)
	onlyCounts := len(args) == 3
	n := 0
	found := func(key []byte) {
		n++
		if !onlyCounts && n <= limit {
			l.list.Add(key)
		}
	}
	more := func(next uint64) bool { return n < limit && CursorPartition(next) == partition }
	if err := l.walk(uint64(partition)<<CursorBits, found, more); err != nil {
		return err
	}
	if onlyCounts {
		w.Int(int64(n))
	} else {
		l.list.Write(w)
	}
	return nil
}
