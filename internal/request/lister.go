package request

import (
	"errors"
	"hash/maphash"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

const (
	// KeyStep is the number of entries that a Lister visits in one step, before it matches their
	// keys against the pattern.
	KeyStep = 64
	// MaxSkippedInPage limits how much work one SCAN call spends skipping entries in other
	// databases.
	MaxSkippedInPage = 4 * store.MaxSkipped

	// LongStep is used instead of KeyStep for long scans, and when each step is a request to
	// another node.
	LongStep = 1000
	// remoteScanSteps is the number of additional remote steps that a SCAN may take to find COUNT
	// keys. They are needed because matching keys may be rare.
	remoteScanSteps = 16
	// freePartitions is the number of partition boundaries that a SCAN may cross without those
	// steps counting against its step limit. If COUNT is larger, it is used instead.
	freePartitions = 64
	// holdStep is the granularity at which a listing charges its lease. It rounds down, so that a
	// short list is never refused memory.
	holdStep = 16 << 10
	// sliceBytes is the memory that sorting needs for each key.
	sliceBytes = 24
)

// KeySource supplies the keys for a Lister. It may represent a node's tables, a running script's
// private view of the data, or a whole cluster.
type KeySource interface {
	// Walk visits approximately limit entries that pass the filter, starting at cursor. It returns
	// the next cursor, or 0 if it has reached the end.
	Walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64)
	// Failure returns an error if the listing must be aborted or its result would be incorrect.
	Failure() error
	// KeyCounts returns the number of keys that each partition holds in the given database. The
	// counts are used only to weight RANDOMKEY's choice of partition, so an unknown count may be
	// reported as 0.
	KeyCounts(db int) []int64
}

// Lister executes a single command that lists keys, such as KEYS, SCAN or RANDOMKEY. The keyspace
// is divided into partitions, which it visits in order. Its position is a cursor that holds the
// partition number above the low CursorBits bits, and an offset into that partition's hash table
// below. All Redis databases share these tables, so a walk has to skip the entries of other
// databases.
//
// A Lister works in steps. Each step copies a few keys while their part of the table is locked, and
// matches them against the pattern only after the lock has been released. A slow pattern match
// therefore does not block other clients.
type Lister struct {
	Source      KeySource
	Remote      bool // whether each Walk sends a request to another node
	Slots       func() *ring.Table
	Commands    *command.Table
	Lease       *budget.Lease
	OutputLimit int64
	// PageMayGrow, if not nil, reports whether a scan page may grow to the given size.
	PageMayGrow func(bytes int) bool
	// Brief makes KEYS return ErrLongListing as soon as it has done as much work as one page of SCAN may.
	Brief bool
	// Found, if not nil, is called for each matching key, without its database prefix.
	Found func(key []byte)
	// Caller provides the user, the selected database and the current time.
	Caller
	// Args holds the parsed arguments. Source may use them to visit fewer entries.
	Args ClusterScan

	filter        store.Filter
	list          KeyList
	visited       int    // number of entries visited so far
	comparedBytes int    // total size of the keys matched against the pattern so far
	buf           []byte // concatenated keys that have not been matched yet
	ends          []int  // end offset of each key in buf
	held          int    // bytes charged to Lease
	lacking       int    // the total that Lease would have held if the current step had not been refused, or 0
}

// errNoMemoryForStep means that a step was not taken, because its keys could not be charged.
var errNoMemoryForStep = errors.New("no memory for the next keys")

// ErrLongListing means that a listing was abandoned because it would take long or have to wait, and must
// be repeated on a goroutine of its own.
var ErrLongListing = errors.New("the listing is not brief")

// Execute runs cmd and writes its reply to w. If it returns an error, it has not written a reply.
// The error is a budget.Short if l.Lease was refused memory. SCAN and RANDOMKEY first try to do with
// fewer keys.
func (l *Lister) Execute(w *resp.Writer, cmd Command) error {
	err := l.execute(w, cmd)
	if err == errNoMemoryForStep {
		l.Lease.Lack(l.lacking - l.Lease.Used())
		err = l.Lease.Err()
	}
	l.Lease.Shrink(l.held)
	return err
}

// hold charges for the list, its copy in the reply, and extra more bytes. It reports whether it
// could.
func (l *Lister) hold(extra int) bool {
	missing := (2*l.list.Size()+extra)/holdStep*holdStep - l.held
	if missing > 0 && !l.Lease.TryGrow(missing) {
		l.lacking = l.Lease.Used() + missing // includes a remote source's page
		return false
	}
	l.held += max(missing, 0)
	return true
}

// finishList releases all memory but the list's own, so that the reply's Writer can charge for it.
func (l *Lister) finishList() *KeyList {
	excess := max(l.held-l.list.Size(), 0)
	l.Lease.Shrink(excess)
	l.held -= excess
	return &l.list
}

func (l *Lister) execute(w *resp.Writer, cmd Command) error {
	l.filter.Database = l.Database
	l.buf = make([]byte, 0, 256) // enough for a short step, so that the buffers rarely grow
	l.ends = make([]int, 0, 16)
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
	return l.listSlot(w, cmd.Args)
}

// Sees reports whether an entry is visible to the caller, which means that it is in the selected
// database, has not expired, and has a key that the user may see.
func (c *Caller) Sees(e *store.Entry) bool {
	db, _ := database.Split(e.Key)
	return db == c.Database && !command.Expired(e.ExpireAt, c.Now) && c.Permissions().SeesKey(e.Key)
}

// visit is the callback for KeySource.Walk. It applies the cheap filters to an entry, and copies
// the key to l.buf if it may still match.
func (l *Lister) visit(e *store.Entry) {
	l.visited++
	_, key := database.Split(e.Key)
	// The empty cases skip the entry.
	switch a := &l.Args; {
	case !l.Sees(e), !a.Glob.MayMatch(key):
	case a.OneSlot && ring.Slot(e.Key) != a.Slot:
	case a.Type != nil && !strings.EqualFold(string(a.Type), l.Commands.TypeName(e.Kind)):
	case l.lacking > 0 || !l.hold(len(l.buf)+len(key)):
	default:
		l.buf = append(l.buf, key...)
		l.ends = append(l.ends, len(l.buf))
	}
}

// step visits approximately limit entries, advances the cursor, and calls found for each key that
// matches the pattern. After errNoMemoryForStep, the cursor is unchanged.
func (l *Lister) step(cursor *uint64, limit int, found func(key []byte)) error {
	maxStep := KeyStep
	if l.Remote || l.Args.Count > maxShortScanCount {
		maxStep = LongStep
	}
	l.buf = l.buf[:0]
	l.ends = l.ends[:0]
	l.lacking = 0
	next := l.Source.Walk(&l.filter, *cursor, min(limit, maxStep), l.visit)
	if l.lacking > 0 {
		return errNoMemoryForStep
	}
	*cursor = next
	from := 0
	for _, to := range l.ends {
		if key := l.buf[from:to]; l.Args.Glob.Match(key) {
			found(key)
			if l.Found != nil {
				l.Found(key)
			}
		}
		from = to
	}
	l.comparedBytes += len(l.buf)
	return l.Source.Failure()
}

// walk calls step repeatedly, starting at cursor, until the source is exhausted or more returns
// false for the next cursor.
func (l *Lister) walk(cursor uint64, found func(key []byte), more func(next uint64) bool) error {
	for {
		switch err := l.step(&cursor, math.MaxInt, found); {
		case err != nil:
			return err
		case l.OutputLimit > 0 && int64(l.list.Size()) > l.OutputLimit:
			return resp.Errf("the matching keys exceed output-limit (%d bytes); use SCAN instead", l.OutputLimit)
		case !l.hold(0):
			return errNoMemoryForStep
		case cursor == 0 || !more(cursor):
			return nil
		}
		if !l.Brief {
			runtime.Gosched() // let other connections run first
		} else if l.visited > maxShortScanCount || l.hasWorkedLong() {
			return ErrLongListing
		}
	}
}

// hasWorkedLong reports whether long keys or other databases have used up the work of one page.
func (l *Lister) hasWorkedLong() bool {
	return l.comparedBytes > ScanPageBytes || l.filter.Skipped > MaxSkippedInPage
}

// keys executes KEYS.
func (l *Lister) keys(w *resp.Writer, args [][]byte) error {
	if invalid := l.Args.parseOption([]byte("match"), args[1]); invalid != nil {
		return invalid
	}
	err := l.collectKeys()
	// A node of release 0.6.0 has no views, and repeats keys if it takes over a partition.
	if err == nil && l.Remote {
		if !l.hold(l.list.N * sliceBytes) {
			return errNoMemoryForStep
		}
		l.list.RemoveDuplicates()
	}
	if err == nil && l.Brief && !l.pageFits() {
		err = ErrLongListing
	}
	if err == nil {
		l.finishList().Write(w)
	}
	return err
}

// collectKeys adds all matching keys to l.list. It starts over if a partition splits meanwhile, because
// it could have read the keys that moved at two points in time, or not at all.
func (l *Lister) collectKeys() error {
	partitions := l.Slots().Len()
	for {
		known := partitions
		l.list = KeyList{}
		var complete KeyList // the keys of the partitions before the current one
		err := l.walk(0, l.list.Add, func(next uint64) bool {
			// A router's cursor may reach a new partition before its slot table does.
			partitions = max(partitions, CursorPartition(next)+1)
			if StartsPartition(next) {
				complete = l.list
			} else if next == NewViewCursor(CursorPartition(next)) {
				l.list = complete
			}
			return true
		})
		partitions = max(partitions, l.Slots().Len())
		if err != nil || partitions == known {
			return err
		}
	}
}

// scan executes SCAN.
func (l *Lister) scan(w *resp.Writer, args [][]byte) error {
	scan, invalid := ParseScan(args)
	if invalid != nil {
		return invalid
	}
	l.Args.Scan = scan
	next, err := l.page(false)
	if err == nil {
		w.Array(2)
		w.BulkString(strconv.FormatUint(respCursor(next), 10))
		l.finishList().Write(w)
	}
	return err
}

// clusterScan executes CLUSTERSCAN. Source.Walk must stop at the end of each partition, because the
// next partition may be on another node.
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
		scan.WriteReply(w, l.finishList(), next, l.Slots())
	}
	return err
}

// page adds one page of keys to l.list and returns the next cursor. The page ends after COUNT
// entries, or earlier if it reaches a limit on its size or on the work done. If onePartition is
// set, it also ends at a partition boundary.
//
// Work is limited by a budget of steps. For example, a local SCAN with COUNT 160 may take 11 steps
// of up to 64 entries. A step that reaches the end of a partition does not use up the budget at
// first (see freePartitions), so that a run of nearly empty partitions does not produce a series of
// empty pages.
func (l *Lister) page(onePartition bool) (next uint64, err error) {
	next = l.Args.Cursor
	count := l.Args.Count
	steps := 1 + count/(KeyStep/4) // allows for steps that end early in a sparse table
	examined := &l.visited
	if l.Remote {
		steps = remoteScanSteps + count/(LongStep/4)
		examined = &l.list.N // remote nodes filter out some keys, so count the matches instead
	}
	freeCrossings := max(count, freePartitions)
	for stepSize := count; steps > 0; {
		from, before := next, l.list
		// A scan must make progress, so its smallest page waits for memory instead of shrinking.
		mayUndo := from != l.Args.Cursor || stepSize > 1
		err := l.step(&next, min(count-*examined, stepSize), l.list.Add)
		if err != nil && (err != errNoMemoryForStep || !mayUndo) {
			return 0, err
		}
		// If the page has become too large, undo the step. Return the keys from earlier steps if
		// there were any, and otherwise start over with one entry per step.
		if (err != nil || !l.pageFits()) && mayUndo {
			l.list.N = before.N
			l.list.encoded = before.encoded
			if from != l.Args.Cursor {
				return from, nil
			}
			next = from
			l.visited = 0
			stepSize = 1
			continue
		}
		crossed := CursorPartition(next) != CursorPartition(from)
		full := *examined >= count || (l.hasWorkedLong() && count <= maxShortScanCount)
		if next == 0 || full || (crossed && onePartition) {
			break
		}
		if crossed && freeCrossings > 0 {
			freeCrossings--
		} else {
			steps--
		}
	}
	return next, nil
}

// pageFits reports whether l.list is small enough to be returned as a page, and charges for it. A
// page may use up to half of output-limit, which leaves the other half for the other replies in the
// same pipeline or transaction.
func (l *Lister) pageFits() bool {
	size := l.list.Size()
	return int64(size) <= l.OutputLimit/2 && (l.PageMayGrow == nil || l.PageMayGrow(size)) && l.hold(0)
}

// randomKey executes RANDOMKEY. It collects a sample of the keys that follow a random position, and
// picks one of them at random. Always picking the first one would favor keys that follow a large
// gap in the table. It gives up after skipping about a million entries that belong to other
// databases or that the user may not see.
func (l *Lister) randomKey(w *resp.Writer) error {
	const maxVisited = 1 << 20
	sample := 16
	// Keys can be long, so keep only the chosen one (reservoir sampling), and the others' hashes.
	var chosen []byte
	seen := make([]uint64, 0, sample)
	seed := maphash.MakeSeed()
	found := func(key []byte) {
		hash := maphash.Bytes(seed, key)
		if slices.Contains(seen, hash) { // the walk may wrap around and revisit keys
			return
		}
		seen = append(seen, hash)
		if rand.IntN(len(seen)) == 0 {
			chosen = append(chosen[:0], key...)
		}
	}
	partition := l.randomPartition()
	start := uint64(partition) << CursorBits
	// A walk that starts in the middle has covered every key only after reaching the end twice.
	ends := 2
	if start == 0 {
		ends = 1
	}
	cursor := start
	placed := false
	var err error
	for visited := 0; err == nil && len(seen) < sample && ends > 0; visited += sample {
		// Once some key has been found, settle for a smaller sample after freePartitions steps.
		if visited+l.filter.Skipped >= maxVisited || (len(seen) > 0 && visited >= freePartitions*sample) {
			break
		}
		err = l.step(&cursor, sample, found)
		switch {
		case err == errNoMemoryForStep && sample > 1: // settle for the first key
			err = nil
			sample = 1
			continue
		case cursor == 0:
			ends--
		case !placed && cursor&startedBit != 0 && CursorPartition(cursor) == partition:
			// The partition has more keys than one sample, so start over at a random offset. An offset
			// is valid only together with the tag that the first step has put into the cursor.
			cursor = cursor&^offsetMask | rand.Uint64N(1<<OffsetBits)
			seen = seen[:0]
			ends = 2
		}
		placed = true
	}
	switch {
	case err != nil:
		return err
	case len(seen) == 0:
		w.Null()
	default:
		w.Bulk(chosen)
	}
	return nil
}

// randomPartition returns a random partition. Each partition's probability is proportional to its
// number of keys.
func (l *Lister) randomPartition() int {
	if l.Slots().Len() == 1 {
		return 0
	}
	counts := l.Source.KeyCounts(l.Database)
	partition := rand.IntN(len(counts))
	var total int64
	for i, n := range counts {
		total += n
		// This is weighted reservoir sampling: partition i replaces the current choice with
		// probability n/total.
		if n > 0 && rand.Int64N(total) < n {
			partition = i
		}
	}
	return partition
}

// listSlot executes CLUSTER COUNTKEYSINSLOT and CLUSTER GETKEYSINSLOT.
func (l *Lister) listSlot(w *resp.Writer, args [][]byte) error {
	slot, limit, invalid := ParseSlotListing(args)
	if invalid != nil {
		return invalid
	}
	l.Args.Slot = slot
	l.Args.OneSlot = true
	partition := l.Slots().OfSlot(slot)
	// COUNTKEYSINSLOT has three arguments. GETKEYSINSLOT adds a fourth, the maximum number of keys.
	countOnly := len(args) == 3
	n := 0
	found := func(key []byte) {
		n++
		if !countOnly && n <= limit {
			l.list.Add(key)
		}
	}
	more := func(next uint64) bool { return n < limit && CursorPartition(next) == partition }
	if err := l.walk(uint64(partition)<<CursorBits, found, more); err != nil {
		return err
	}
	if countOnly {
		w.Int(int64(n))
	} else {
		l.finishList().Write(w)
	}
	return nil
}
