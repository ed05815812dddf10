package changelog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// The change log keeps one sequence of records per partition. A write to several partitions (a
// batch) leaves one record, called a part, in each of them. A Merger reads pages of records from
// all partitions and reassembles the parts into transactions, and Drain runs it to the end of the
// logs. A Position holds one cursor (a log index) per partition.

// modelCluster is a Source that serves randomly generated logs to the Merger under test. The Ops of
// each record hold the sequence number of its write, so that a test can tell which records belong
// together.
type modelCluster struct {
	records [][]Record // indexed by partition
	// last and passed hold each partition's latest log index and latest batch ID.
	last     []uint64
	passed   []BatchID
	parts    []int // number of parts in each write
	pageSize int
}

func (l *modelCluster) Read(_ context.Context, partition int, after uint64) (Page, error) {
	page := Page{After: 0, Last: l.last[partition], Records: l.records[partition]}
	page.Skip(after)
	if len(page.Records) > l.pageSize {
		page.Records = page.Records[:l.pageSize]
		page.Last = page.Records[l.pageSize-1].Index
	}
	return DecodePage(page.Append(nil))
}

// step appends a random event to the logs: a write to one or more partitions, an entry with no
// effect, or a split. If standalone is set, a batch identifies its records by index, as on a
// standalone node, rather than by a BatchID.
func (l *modelCluster) step(t *rapid.T, standalone bool) {
	chosen := rapid.SliceOfNDistinct(rapid.IntRange(0, len(l.last)-1), 1, 3, rapid.ID).Draw(t, "partitions")
	slices.Sort(chosen)
	r := Record{Time: rapid.Int64Range(0, 3).Draw(t, "time"), Ops: []byte{byte(len(l.parts))}}
	// Kind 0 is an entry with no effect, which uses up an index without producing a record. Kind 1
	// is a split. All other kinds are ordinary writes.
	switch rapid.IntRange(0, 9).Draw(t, "kind") {
	case 0:
		l.last[chosen[0]]++
		return
	case 1:
		chosen = chosen[:1]
		r.Split = Split{Into: len(l.last), At: 1}
		l.last = append(l.last, l.last[chosen[0]]+1)
		l.passed = append(l.passed, l.passed[chosen[0]])
		l.records = append(l.records, nil)
	}
	for _, p := range chosen {
		l.last[p]++
		switch {
		case len(chosen) == 1:
		case standalone:
			r.Batch.Members = append(r.Batch.Members, Member{p, l.last[p]})
		default:
			r.Batch = Batch{BatchID{1, uint64(len(l.parts) + 1)}, append(r.Batch.Members, Member{Partition: p})}
			l.passed[p] = r.Batch.ID
		}
	}
	for _, p := range chosen {
		r.Index = l.last[p]
		l.records[p] = append(l.records[p], r)
	}
	l.parts = append(l.parts, len(chosen))
}

// drawLogs generates random logs. It also returns a position whose cursors were captured at
// different times, like the positions of independent snapshots.
func drawLogs(t *rapid.T) (l *modelCluster, uneven Position) {
	const initial = 3
	l = &modelCluster{
		records: make([][]Record, initial), last: make([]uint64, initial), passed: make([]BatchID, initial),
		pageSize: rapid.IntRange(1, 5).Draw(t, "page"),
	}
	uneven = startPosition()
	standalone := rapid.Bool().Draw(t, "solo")
	for range rapid.IntRange(0, 40).Draw(t, "steps") {
		l.step(t, standalone)
		// Until the first split, occasionally move one partition's cursor to the current end of its
		// log, as a snapshot would.
		if p := rapid.IntRange(0, 9).Draw(t, "snapshot"); p < initial && len(l.last) == initial {
			uneven[p] = Cursor{Partition: p, Index: l.last[p], Passed: l.passed[p]}
		}
	}
	return l, uneven
}

// startPosition returns the position at the beginning of a log with three partitions.
func startPosition() Position { return Position{{Partition: 0}, {Partition: 1}, {Partition: 2}} }

// orderChecker verifies that transactions are complete and that each partition's records arrive in
// log order.
type orderChecker struct {
	t    *rapid.T
	logs *modelCluster
	last map[int]uint64
	seen []int // sequence numbers of the delivered writes
}

// check is the callback for Drain. It verifies txn and records that it was delivered.
func (j *orderChecker) check(txn *Transaction) error {
	write := txn.Parts[0].Ops[0]
	// Partial must be set exactly when some of the write's parts are missing.
	if (len(txn.Parts) != j.logs.parts[write]) != txn.Partial {
		j.t.Fatalf("write %d has %d of %d parts, but Partial = %v",
			write, len(txn.Parts), j.logs.parts[write], txn.Partial)
	}
	for _, part := range txn.Parts {
		if part.Ops[0] != write || part.Index <= j.last[part.Partition] {
			j.t.Fatalf("write %d contains part %+v, which is out of order or belongs to another write",
				write, part.Record)
		}
		j.last[part.Partition] = part.Index
	}
	j.seen = append(j.seen, int(write))
	return nil
}

// The merge is interrupted at random points and resumed from the text form of its position. Every
// write must still be delivered exactly once, with all of its parts.
func TestMerger_DeliversEachWriteExactlyOnceAcrossResumes(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		l, _ := drawLogs(t)
		j := orderChecker{t: t, logs: l, last: map[int]uint64{}}
		errPause := errors.New("pause")
		for position, err := startPosition(), errPause; err != nil; {
			m := NewMerger(position)
			err = Drain(context.Background(), l, m, func(txn *Transaction) error {
				if j.check(txn); txn.Partial || rapid.Bool().Draw(t, "pause") {
					return errPause
				}
				return nil
			})
			_, position, _ = ParsePosition(m.Position().Text("5f1c09ab"))
		}
		slices.Sort(j.seen)
		if len(j.seen) != len(l.parts) || len(slices.Compact(j.seen)) != len(l.parts) {
			t.Fatalf("delivered writes = %[2]v, want each of the %[1]d writes exactly once", len(l.parts), j.seen)
		}
	})
}

// A Merger that starts between the parts of a batch must not wait for the parts that it has already
// passed.
func TestMerger_BeginsBetweenThePartsOfABatch(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		l, uneven := drawLogs(t)
		j := orderChecker{t: t, logs: l, last: map[int]uint64{}}
		var end Position
		for p, index := range l.last {
			end = append(end, Cursor{Partition: p, Index: index})
		}
		m := NewMerger(uneven)
		if err := Drain(context.Background(), l, m, j.check); err != nil || !m.Reached(end) {
			t.Fatalf("Drain from %v stopped at %v, want %v (error: %v)", uneven, m.Position(), end, err)
		}
	})
}

// Partitions roll back independently in a power failure, so a batch may survive in only some of
// them. The Merger must deliver what remains of it, and everything that follows.
func TestMerger_ContinuesAfterABatchThatLostAPart(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		l, _ := drawLogs(t)
		last := Record{Ops: []byte{byte(len(l.parts))}, Batch: Batch{ID: BatchID{2, 1}}}
		l.parts = append(l.parts, len(l.last))
		for p := range l.last {
			last.Batch.Members = append(last.Batch.Members, Member{Partition: p})
		}
		var end Position
		for p := range l.last {
			l.records[p] = slices.DeleteFunc(l.records[p], func(r Record) bool {
				return r.Batch.ID != (BatchID{}) && rapid.Bool().Draw(t, "lost")
			})
			l.last[p]++
			last.Index = l.last[p]
			l.records[p] = append(l.records[p], last)
			end = append(end, Cursor{Partition: p, Index: last.Index})
		}
		j := orderChecker{t: t, logs: l, last: map[int]uint64{}}
		m := NewMerger(startPosition())
		if err := Drain(context.Background(), l, m, j.check); err != nil || !m.Reached(end) {
			t.Fatalf("Drain stopped at %v, want %v (error: %v)", m.Position(), end, err)
		}
	})
}

func TestMerger_StopAtOnePartHoldsBackTheWholeBatch(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		l, _ := drawLogs(t)
		j := orderChecker{t: t, logs: l, last: map[int]uint64{}}
		m := NewMerger(startPosition())
		// Record times are drawn from 0 to 3, so this stops partition 1 at a random record, if any.
		m.Stop = func(partition int, r *Record) bool { return partition == 1 && r.Time == 3 }
		err := Drain(context.Background(), l, m, func(txn *Transaction) error {
			if txn.Partial || slices.ContainsFunc(txn.Parts, func(p Part) bool { return m.Stop(p.Partition, p.Record) }) {
				t.Fatalf("Drain delivered %+v, which is partial or includes a record that Stop matches", txn)
			}
			return j.check(txn)
		})
		if err != nil {
			t.Fatal(err)
		}
	})
}

// Complete is the minimum over all partitions, and a page counts only after all of its records have
// been delivered.
func TestMerger_IsCompleteUpToTheTimeOfItsSlowestPartition(t *testing.T) {
	m := NewMerger(startPosition()[:2])
	steps := []struct {
		do   func()
		want int64
	}{
		// Partition 1 has not supplied a page yet.
		{func() { _ = m.Add(0, Page{Complete: 20}) }, 0},
		// Partition 1's page does not count while its record is undelivered.
		{func() { _ = m.Add(1, Page{Last: 1, Complete: 10, Records: []Record{{Index: 1}}}) }, 0},
		// Delivering the record makes the result min(20, 10).
		{func() { m.Next() }, 10},
		// Partition 1 advances to 30, so partition 0 is now the slowest.
		{func() { _ = m.Add(1, Page{After: 1, Last: 1, Complete: 30}) }, 20},
	}
	for i, step := range steps {
		if step.do(); m.Complete() != step.want {
			t.Errorf("after step %d, Complete() = %d, want %d", i, m.Complete(), step.want)
		}
	}
}

func TestTransaction_CommandsIncludeEachFlushOnceAndInOrder(t *testing.T) {
	part := func(names ...string) Part {
		r := &Record{}
		for _, name := range names {
			c := Command{Args: [][]byte{[]byte(name)}}
			if name != "flush" {
				c.Keys = []int{0}
			}
			r.Ops = c.Append(r.Ops)
		}
		return Part{Record: r}
	}
	// All three parts contain the same flush. It must appear once, after a and b and before c and
	// d.
	txn := Transaction{Parts: []Part{part("a", "flush", "c"), part("flush"), part("b", "flush", "d")}}
	commands, err := txn.Commands()
	got := ""
	for _, c := range commands {
		got += fmt.Sprintf("%s ", c.Args[0])
	}
	if got != "a b flush c d " || err != nil {
		t.Errorf("Commands() = %q, %v, want a b flush c d", got, err)
	}
}

// samplePage covers the indexes (4, 9]. Its first record is part of a batch that spans partitions 0
// and 3, and its second record moves the slots from 8192 upward to a new partition 4. The other
// values are arbitrary, and are nonzero so that the round trip exercises their fields.
var samplePage = Page{After: 4, Last: 9, Changed: 2, Passed: BatchID{2, 6},
	Timelines: TimelineHistory{{1, 0}, {7, 2}}, Records: []Record{
		{Index: 5, Time: 1766080012345, Ops: []byte("ops"), AllKeys: true,
			Batch: Batch{BatchID{2, 7}, []Member{{0, 0}, {3, 0}}}},
		{Index: 8, Time: 1766080000000, Ops: []byte{}, Split: Split{Into: 4, At: 8192}, TimeBefore: 1766080012345},
	}}

func TestRecord_RoundTripsHighDatabases(t *testing.T) {
	want := Page{Last: 1, Records: []Record{{Index: 1, Ops: []byte{}, Flushed: database.SetOf(3, 257)}}}
	if got, err := DecodePage(want.Append(nil)); err != nil || !reflect.DeepEqual(got.Records, want.Records) {
		t.Errorf("DecodePage() = %+v, %v, want %+v", got, err, want)
	}
}

func TestFile_RoundTripsAndDetectsCorruption(t *testing.T) {
	head := samplePage
	head.Records = nil
	// Strip the page head from the encoding, and build a one-block file for partition 3 from the
	// two pieces.
	records := samplePage.Append(nil)[len(head.Append(nil)):]
	file := append(AppendBlockHead(AppendHeader(nil, 3), head, records), records...)
	read := func(b []byte) (Page, error) {
		if err := CheckHeader(bytes.NewReader(b), 3); err != nil {
			return Page{}, err
		}
		page, _, err := ReadBlock(bytes.NewReader(b), HeaderBytes, int64(len(b)))
		return page, err
	}
	if page, err := read(file); err != nil || !reflect.DeepEqual(page, samplePage) {
		t.Errorf("ReadBlock() = %+v, %v, want %+v", page, err, samplePage)
	}
	// Flipping a bit in any byte, or truncating the file anywhere, must be detected. The exception
	// is truncation right after the header, which leaves a valid empty file.
	for at := range file {
		flipped := bytes.Clone(file)
		flipped[at] ^= 4
		if _, err := read(flipped); err != ErrCorrupt {
			t.Errorf("read with a bit flipped in byte %d: error = %v, want ErrCorrupt", at, err)
		}
		if _, err := read(file[:at]); err != ErrCorrupt && (at != HeaderBytes || err != io.EOF) {
			t.Errorf("read of a file truncated to %d bytes: error = %v, want ErrCorrupt", at, err)
		}
	}
}

func TestPosition_NamesEachTimelineOnce(t *testing.T) {
	// The partition:index pairs are sorted by timeline. Partition 3 has none, and partition 2
	// inherits 9f3c01aa from the pair before it.
	const text = "5f1c09ab/3:0,1:5@00000001,0:17@9f3c01aa,2:9"
	p := Position{{Index: 17, Timeline: 0x9f3c01aa}, {Partition: 1, Index: 5, Timeline: 1},
		{Partition: 2, Index: 9, Timeline: 0x9f3c01aa}, {Partition: 3}}
	cluster, parsed, err := ParsePosition(p.Text("5f1c09ab0123"))
	// NewMerger sorts the parsed cursors back into partition order.
	if got := NewMerger(parsed).Position(); err != nil || !slices.Equal(got, p) || p.Text(cluster) != text {
		t.Errorf("position %q parsed as %v, %v; want text %q and position %v", p.Text(cluster), got, err, text, p)
	}
}

// A timeline is the ID of the process that wrote a range of log entries, and lets a reader detect
// that a log was rolled back. Here the log is on timeline 1 from index 0, on timeline 7 from index
// 10 and on timeline 8 from index 20. The second half of the test overflows the history, so that
// timelines 1 and 7 are discarded.
func TestTimelineHistory_RejectsACursorAfterAFork(t *testing.T) {
	l := TimelineHistory{{1, 0}, {7, 10}, {8, 20}}
	// A cursor is invalid if the log had already left its timeline at that index, as with timeline
	// 1 at index 10, or was never on it, as with timeline 9. A cursor without a timeline is always
	// valid.
	for c, valid := range map[Cursor]bool{
		{Index: 9, Timeline: 1}: true, {Index: 10, Timeline: 1}: false, {Index: 19, Timeline: 7}: true,
		{Index: 20, Timeline: 7}: false, {Index: 15, Timeline: 9}: false, {Index: 15}: true,
	} {
		if err := l.Check(c); (err == nil) != valid {
			t.Errorf("Check(%+v) = %v, want valid = %v", c, err, valid)
		}
	}
	for i := range maxBranches - 1 {
		l = l.With(Branch{Timeline(100 + i), uint64(100 + i)})
	}
	if len(l) != maxBranches || l.Check(Cursor{Index: 19, Timeline: 7}) == nil || l.At(20) != 8 {
		t.Errorf("history has %d branches starting with %v, want %d starting with timeline 8",
			len(l), l[0], maxBranches)
	}
}

func TestFileName_RoundTrips(t *testing.T) {
	// The fields are Partition, After, Last and Time. The first file is open and the second is
	// sealed.
	for _, want := range []FileName{{3, 17, 0, 0}, {0, 0, 905, 1766080012345}} {
		if got, ok := ParseFileName(want.String()); !ok || got != want {
			t.Errorf("ParseFileName(%q) = %+v, %v, want the same fields", want.String(), got, ok)
		}
		if _, ok := ParseFileName(want.String() + ".tmp"); ok {
			t.Errorf("ParseFileName accepted %s.tmp, want it rejected", want)
		}
	}
}

// No decoder may panic on arbitrary input, and a Merger must not loop forever on a page that
// decodes successfully.
func FuzzDecode(f *testing.F) {
	f.Add(samplePage.Append(nil))
	f.Add((&End{Cursor{1, 2, BatchID{3, 4}, 7}, []Cursor{{Partition: 5, Index: 2}}, samplePage.Timelines}).Append(nil))
	f.Add((&Command{Database: 1, Args: [][]byte{[]byte("DEL"), []byte("k")}, Keys: []int{1}}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = DecodeEnd(b)
		_, _ = DecodeCommands(b)
		page, err := DecodePage(b)
		m := NewMerger(Position{{Index: page.After}})
		if err != nil || m.Add(0, page) != nil {
			return
		}
		for n := 0; m.Next() != nil; n++ {
			if n >= len(page.Records) {
				t.Fatal("Next returned more transactions than the page has records")
			}
		}
	})
}
