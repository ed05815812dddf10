package request

import (
	"cmp"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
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

	// LongStep replaces KeyStep in a long scan, and if each step is a request to another node.
	LongStep = 1000
	// remoteScanSteps is how many more such requests a SCAN may send until it has found COUNT keys, because
	// matches may be rare.
	remoteScanSteps = 16
	// freePartitions is how many partitions a SCAN with a smaller COUNT may finish without using up its steps.
	freePartitions = 64
)

// KeySource has the keys of a Lister: a node's tables, the workspace of a script, or a whole cluster.
type KeySource interface {
	// Walk visits about limit entries from a cursor on. It returns the next cursor, or 0 at the end.
	Walk(only *store.Filter, cursor uint64, limit int, visit func(*store.Entry)) (next uint64)
	// Failure returns an error if the listing must end, or would be wrong.
	Failure() error
	// KeyCounts returns the number of keys that each partition has in a database. It only weights the choice
	// of RANDOMKEY, so a number may be 0 if it is unknown.
	KeyCounts(db int) []int64
}

// Lister executes one KEYS, SCAN or related command. It copies keys while their stripe is locked, and
// compares them with the pattern afterwards. So a slow comparison does not block other clients.
type Lister struct {
	Source         KeySource
	Remote         bool // each Walk is a request to another node
	Slots          func() *ring.Table
	Commands       *command.Table
	Account        resp.Account
	OutputLimit    int64
	ClusterVersion clusterversion.Version
	// PageMayGrow reports whether the memory and the time allow a page of a scan to reach this many bytes.
	PageMayGrow func(bytes int) bool
	// Caller has the user, the database and the time.
	Caller
	// Args are the parsed arguments. The Source may use them to visit fewer entries.
	Args ClusterScan

	only     store.Filter
	list     KeyList
	visited  int    // the entries that the Source has shown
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
	l.visited++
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
	if l.Remote || l.Args.Count > maxShortScanCount {
		most = LongStep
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
		w.Array(2)
		w.BulkString(strconv.FormatUint(respCursor(next, l.ClusterVersion), 10))
		l.list.Write(w)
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

// page adds the keys of one page to l.list. The page ends after COUNT entries, or earlier at a limit.
func (l *Lister) page(onePartition bool) (next uint64, err error) {
	next = l.Args.Cursor
	count := l.Args.Count
	steps := 1 + count/(KeyStep/4) // a step ends early in a sparse table
	examined := &l.visited
	if l.Remote {
		steps = remoteScanSteps + count/(LongStep/4)
		examined = &l.list.N // the other nodes have left out some of the keys that do not match
	}
	free := max(count, freePartitions)
	for stepSize := count; steps > 0; {
		from, before := next, l.list
		if err := l.step(&next, min(count-*examined, stepSize), l.list.Add); err != nil {
			return 0, err
		}
		if !l.pageFits() && (from != l.Args.Cursor || stepSize > 1) { // undo the step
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
		tooLong := l.compared > ScanPageBytes || l.only.Skipped > MaxSkippedInPage
		full := *examined >= count || (tooLong && count <= maxShortScanCount)
		if next == 0 || full || (crossed && onePartition) {
			break
		}
		if crossed && free > 0 {
			free--
		} else {
			steps--
		}
	}
	return next, nil
}

// pageFits reports whether l.list is small enough for a page, and charges a large one. A page may take half of
// output-limit, which leaves the rest for the other replies of a pipeline or transaction.
func (l *Lister) pageFits() bool {
	size := l.list.Size()
	if int64(size) > l.OutputLimit/2 || !l.PageMayGrow(size) {
		return false
	}
	return size <= ScanPageBytes || l.list.Charge(l.Account, 0, 0) == nil
}

// randomKey chooses among the keys that follow a random position. If it took the first of them, a key after a
// large gap would be chosen too often. It gives up after about a million entries of other databases or users.
func (l *Lister) randomKey(w *resp.Writer) error {
	const most, sample = 1 << 20, 16
	var keys []string
	found := func(key []byte) {
		if !slices.Contains(keys, string(key)) { // the walk may pass its start again
			keys = append(keys, string(key))
		}
	}
	cursor, err := l.randomCursor()
	for visited, ends := 0, 0; err == nil && len(keys) < sample && ends < 2; visited += sample {
		if visited+l.only.Skipped >= most || (keys != nil && visited >= freePartitions*sample) {
			break
		}
		err = l.step(&cursor, sample, found)
		if cursor == 0 {
			ends++
		}
	}
	switch {
	case err != nil:
		return err
	case keys == nil:
		w.Null()
	default:
		w.BulkString(keys[rand.IntN(len(keys))])
	}
	return nil
}

// randomCursor chooses a partition with a probability proportional to its size, and a random offset in it.
func (l *Lister) randomCursor() (uint64, error) {
	counts := l.Source.KeyCounts(l.Database)
	partition := rand.IntN(len(counts))
	var total int64
	for i, n := range counts {
		total += n
		if n > 0 && rand.Int64N(total) < n {
			partition = i
		}
	}
	// An offset is valid only with the tag of the partition's table, which a first step reveals.
	start := uint64(partition) << CursorBits
	cursor := start
	err := l.step(&cursor, 1, func([]byte) {})
	if cursor&begunBit == 0 || CursorPartition(cursor) != partition { // the step has finished the partition
		return start, err
	}
	return cursor&^offsetMask | rand.Uint64N(1<<OffsetBits), err
}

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
