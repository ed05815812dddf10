package search

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/engine/dataset"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/search/definitions"
	"github.com/prakashpandey/vegadb/internal/search/index"
	"github.com/prakashpandey/vegadb/internal/search/rows"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests how queries on a node's local index interact with concurrent writes. Indexing is
// asynchronous. A query first makes a cut, which brings the index up to date and then serves as the
// query's snapshot. A round is one attempt at a search. See the package comment for details.

// fixture is a Service with one open index, which covers the numeric field n of the keys that start
// with "doc:".
type fixture struct {
	*testing.T
	service *Service
	index   *localIndex
}

// inBothModes runs test on a standalone node and on a replicated one, each with a new fixture and a
// fake clock. Afterward, it checks that the service has released all index memory.
func inBothModes(t *testing.T, test func(fixture)) {
	for name, open := range map[string]func(testing.TB) *dataset.Dataset{
		"standalone": enginetest.Standalone, "replicated": enginetest.Replicated,
	} {
		bubble.Run(t, name, func(t *testing.T) {
			data := open(t)
			ctx, cancel := context.WithCancel(data.Ctx)
			data.Ctx = ctx
			suite.Eventually(t, "the node has started", func() bool { return !data.Node.Starting() })
			s := New(data)
			// Let the service finish reading the definitions. The index opened below has no stored
			// definition, so it survives only until the next reconcile.
			synctest.Wait()
			x, err := s.open(0, definitions.NewIndex("i", strings.Fields("PREFIX 1 doc: SCHEMA n NUMERIC")))
			if err != nil {
				t.Fatal(err)
			}
			defer func() {
				cancel()
				s.Close()
				if bytes := data.Memory.IndexBytes(); bytes != 0 {
					t.Errorf("IndexBytes() after Close = %d, want 0", bytes)
				}
			}()
			test(fixture{t, s, x})
		})
	}
}

// write formats a write command and executes it.
func (f fixture) write(format string, values ...any) {
	enginetest.Write(f, f.service.data, fmt.Sprintf(format, values...))
}

// startRound returns a round that has passed a read barrier on all partitions.
func (f fixture) startRound() *round {
	slots := f.service.data.Slots.Load()
	all := make([]position, slots.Len())
	for i := range all {
		all[i].partition = i
	}
	r := f.service.newRound(f.Context(), subquery{assigned: all, settles: true}, enginetest.NewReply().Lease)
	r.index = f.index
	if err := r.start(slots); err != nil {
		f.Fatal(err)
	}
	return r
}

// query calls run at a cut. run receives a function that formats all the documents as the query
// sees them.
func (f fixture) query(ctx context.Context, run func(documents func() string)) error {
	r := f.startRound()
	documents := func() string {
		var found []string
		for _, key := range f.index.index.Keys(nil) {
			r.Load(key, func(d index.Document) {
				d.Values("n", func(v index.Value) { found = append(found, key+"="+string(v.Bytes)) })
			})
		}
		slices.Sort(found)
		return strings.Join(found, " ")
	}
	return r.atCut(ctx, func() error {
		run(documents)
		return nil
	})
}

// expect runs a query and checks that it sees the documents in want, which lists them in sorted
// order as key=n.
func (f fixture) expect(want string) {
	f.Helper()
	var got string
	if err := f.query(f.Context(), func(documents func() string) { got = documents() }); err != nil || got != want {
		f.Errorf("documents = %.200q (error: %v), want %q", got, err, want)
	}
}

// A query must not see the writes that happen after its cut. The writes are made from inside the
// query, so the test would deadlock if they waited for it.
func TestQuery_DoesNotBlockWritesAndKeepsItsCut(t *testing.T) {
	inBothModes(t, func(f fixture) {
		f.write("HSET doc:changed n 1")
		f.write("HSET doc:deleted n 2")
		const before = "doc:changed=1 doc:deleted=2"
		err := f.query(f.Context(), func(documents func() string) {
			f.write("HSET doc:changed n 3")
			f.write("HDEL doc:deleted n")
			f.write("HSET doc:new n 4")
			if got := documents(); got != before {
				f.Errorf("the running query sees %q, want %q", got, before)
			}
		})
		if err != nil {
			f.Fatal(err)
		}
		f.expect("doc:changed=3 doc:new=4")
	})
}

func TestQuery_SharesACutWhileNoDocumentChanges(t *testing.T) {
	inBothModes(t, func(f fixture) {
		f.write("HSET doc:a n 1")
		err := f.query(f.Context(), func(func() string) {
			// This key is outside the index's prefix, so the nested query can share the outer
			// query's cut.
			f.write("HSET other n 1")
			f.expect("doc:a=1") // would deadlock if it needed a new cut
		})
		if err != nil {
			f.Fatal(err)
		}
	})
}

// The inner query needs a new cut to see the write, but cannot make one while the outer query holds
// the index.
func TestQuery_TimesOutBehindASlowQuery(t *testing.T) {
	inBothModes(t, func(f fixture) {
		err := f.query(f.Context(), func(func() string) {
			f.write("HSET doc:a n 1")
			ctx, cancel := context.WithTimeout(f.Context(), 20*time.Millisecond)
			defer cancel()
			if err := f.query(ctx, func(func() string) {}); err != errTimeout {
				f.Errorf("a query that needs a new cut returned %v, want %v", err, errTimeout)
			}
		})
		if err != nil {
			f.Fatal(err)
		}
		f.expect("doc:a=1")
	})
}

func TestLoad_FailsTheSearchIfADocumentIsMissing(t *testing.T) {
	inBothModes(t, func(f fixture) {
		r := f.service.newRound(f.Context(), subquery{}, nil)
		r.index = f.index
		r.tables = &f.index.tables
		// The empty barrier covers no partition, and doc:a was never written, so the document
		// cannot be loaded.
		r.barrier = new(barrier)
		err := f.query(f.Context(), func(func() string) { r.Load("doc:a", func(index.Document) {}) })
		if err != nil || !strings.Contains(fmt.Sprint(r.Err), `"doc:a" is in the index, but cannot be read`) {
			f.Errorf("Load set the error %v (query error: %v), want an error that names the document", r.Err, err)
		}
	})
}

func TestMeter_AbortsTheSearchWhenTheConnectionCloses(t *testing.T) {
	m := &meter{ctx: t.Context(), limits: command.Limits{Work: math.MaxInt64}, client: new(request.ClientState)}
	if err := m.spend(checkInterval); err != nil {
		t.Fatalf("spend on an open connection = %v, want nil", err)
	}
	m.client.Closed.Store(true)
	if m.spend(checkInterval) == nil {
		t.Error("spend after the connection was closed = nil, want an error")
	}
}

// While a slow aggregation is loading documents, the test modifies them and runs a second query.
// The aggregation must release the index so that the second query sees the new values, while its
// own sums still reflect the old values.
func TestQuery_YieldsTheIndexAndKeepsItsCut(t *testing.T) {
	inBothModes(t, func(f fixture) {
		for i := range 3 {
			f.write("HSET doc:%d n %d other %d", i, 1<<i, 10<<i)
		}
		r := f.startRound()
		r.action = actionRows
		r.kind = rows.Aggregate
		r.args = strings.Fields("* LOAD 1 @other GROUPBY 0 REDUCE SUM 1 @n AS n REDUCE SUM 1 @other AS other")
		// Pretend that the aggregation has already done enough work to count as slow.
		r.work = slowWork
		for i := range r.assigned {
			r.assigned[i].index = math.MaxUint64
		}
		// Intercept the three document loads. The first modifies two documents, and the second
		// deletes the third document and runs the other query.
		loads := 0
		r.Load = func(key string, use func(index.Document)) {
			loads++
			switch loads {
			case 1:
				f.write("HSET doc:0 n 5 other 0")
				f.write("HSET doc:1 n 6 other 0")
				time.Sleep(2 * refreshDelay) // let the index try to catch up
			case 2:
				f.write("HDEL doc:2 n other")
				f.expect("doc:0=5 doc:1=6") // would deadlock if the aggregation held the lock
			}
			r.load(key, use)
		}
		if err := r.parse(); err != nil {
			f.Fatal(err)
		}
		var w resp.Writer
		err := r.atCut(f.Context(), func() error {
			_, err := r.runAtCut()
			return cmp.Or(err, r.request.Reply(&w, r.results, &r.Scope, 0))
		})
		// The old values add up to 1+2+4 and 10+20+40.
		words := strings.Fields(string(w.Buf))
		if err != nil || loads != 3 || !slices.Contains(words, "7") || !slices.Contains(words, "70") {
			f.Errorf("aggregation returned %q after %d loads (error: %v), want the sums 7 and 70 after 3 loads",
				w.Buf, loads, err)
		}
	})
}

func TestQuery_IsDiscardedIfItsTableIsReplaced(t *testing.T) {
	inBothModes(t, func(f fixture) {
		f.write("HSET doc:a n 1")
		table := f.service.data.Partition([]byte("doc:a")).Table
		if err := f.query(f.Context(), func(func() string) { table.Clear() }); err != errRetry {
			f.Errorf("query on a replaced table returned %v, want %v", err, errRetry)
		}
		f.expect("")
		if n := f.index.status.Load().Documents; n != 0 {
			f.Errorf("the index has %d documents, want 0", n)
		}
	})
}

// A query whose context is canceled cannot wait for the build, so it must fail with an INDEXING
// error. Once the build can proceed, a query must see every document.
func TestQuery_FailsWithIndexingUntilTheIndexIsComplete(t *testing.T) {
	inBothModes(t, func(f fixture) {
		const documents = 4 * keysPerStep
		f.index.takeTurn(f.Context()) // block the background work
		for i := range documents {
			f.write("HSET doc:%d n 1", i)
		}
		canceled, cancel := context.WithCancel(f.Context())
		cancel()
		// Attach the first replica again, which restarts its scan and leaves the index incomplete.
		f.index.attachAll()
		f.index.attach(f.index.replicas[0])
		f.index.publish()
		err := f.query(canceled, func(func() string) { f.Error("the query ran on an incomplete index") })
		if err == nil || !strings.HasPrefix(err.Error(), "INDEXING") {
			f.Errorf("query on an incomplete index returned %v, want an INDEXING error", err)
		}
		f.index.endTurn()
		err = f.query(f.Context(), func(all func() string) {
			if got := len(strings.Fields(all())); got != documents {
				f.Errorf("the query sees %d documents, want %d", got, documents)
			}
		})
		if err != nil {
			f.Fatal(err)
		}
	})
}

// Deleting most of the documents makes the index sparse, which triggers a rebuild. Queries must use
// the old index until the new one is complete.
func TestIndex_ServesQueriesDuringASparseRebuild(t *testing.T) {
	inBothModes(t, func(f fixture) {
		const documents = 40
		name := func(i int) string { return fmt.Sprint("doc:", i, strings.Repeat("x", 40<<10)) }
		// current brings the index up to date, retires it if it has become sparse, and returns the
		// index that is now in use.
		current := func() *localIndex {
			if err := f.query(f.Context(), func(func() string) {}); err != nil {
				f.Fatal(err)
			}
			f.service.retireSparse()
			x, _ := f.service.open(0, definitions.NewIndex("i", f.index.args))
			return x
		}
		f.write("HSET doc:stays n 1")
		for i := range documents {
			f.write("HSET %s n 1", name(i))
		}
		full := current()
		for i := range documents {
			if i == documents/2 && current() != full {
				f.Error("the index was replaced while it was still half full")
			}
			f.write("HDEL %s n", name(i))
		}
		f.index = current()
		if f.index == full {
			f.Fatal("the index was not replaced after almost all its documents were deleted")
		}
		// Freeze the new index at the start of a long build.
		f.index.takeTurn(f.Context())
		defer f.index.endTurn()
		status := *f.index.status.Load()
		status.build = build{buildingSince: time.Now().Add(-time.Second)}
		f.index.status.Store(&status)
		f.write("HSET doc:stays n 2")
		r := f.startRound()
		var used *localIndex
		err := r.atCut(f.Context(), func() error {
			used = r.index
			return nil
		})
		if err != nil || used != full {
			f.Errorf("query used the old index: %t (error: %v), want true and no error", used == full, err)
		}
	})
}

// run executes a request and returns its reply, or the error text if it fails. overtook reports
// whether the request overtook a slow query, by indexing the changed documents separately (in a
// delta) instead of waiting for the index. In args, "·" represents a space within an argument.
func (f fixture) run(kind rows.Command, args string) (reply string, overtook bool) {
	r := f.startRound()
	r.action = actionRows
	r.kind = kind
	for _, arg := range strings.Fields(args) {
		r.args = append(r.args, strings.ReplaceAll(arg, "·", " "))
	}
	r.barrier.mayOvertake = true
	for i := range r.assigned {
		r.assigned[i].index = math.MaxUint64
	}
	if err := r.parse(); err != nil {
		f.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(f.Context(), 10*time.Millisecond)
	defer cancel()
	var w resp.Writer
	err := r.atCut(ctx, func() error {
		if _, err := r.runAtCut(); err != nil {
			return err
		}
		return r.request.Reply(&w, r.results, &r.Scope, 0)
	})
	if err != nil {
		return err.Error(), false
	}
	return string(w.Buf), r.delta != nil
}

// While a slow query holds the index, documents are changed, deleted, added and expired. Each kind
// of search must overtake the slow query and return the same reply that it returns after the index
// has caught up. If too many documents have changed, a search must wait instead.
func TestQuery_OvertakesASlowMatchWithTheSameResult(t *testing.T) {
	// Each entry maps a command's arguments to its kind. They cover scoring, sorting, both kinds of
	// vector query, aggregation, hybrid search and tag values. A vector is a single byte, such as
	// "A".
	requests := map[string]rows.Command{
		"red|fox WITHSCORES":                                                           rows.Search,
		"-fox SORTBY n DESC LIMIT 1 3":                                                 rows.Search,
		"*=>[KNN·4·@v·$q] PARAMS 2 q A DIALECT 2":                                      rows.Search,
		"@v:[VECTOR_RANGE·30·$q] PARAMS 2 q A DIALECT 2":                               rows.Search,
		"* GROUPBY 1 @t REDUCE AVG 1 @n AS a SORTBY 1 @t":                              rows.Aggregate,
		"SEARCH re* VSIM @v $q KNN 2 K 3 COMBINE LINEAR 4 ALPHA 1 BETA 1 PARAMS 2 q A": rows.Hybrid,
		"g": rows.TagValues,
	}
	inBothModes(t, func(f fixture) {
		const fields = "SCHEMA n NUMERIC t TEXT g TAG v VECTOR HNSW 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2"
		f.index, _ = f.service.open(0, definitions.NewIndex("all", strings.Fields(fields)))
		for i := range 12 {
			f.write("HSET doc:%d n %[1]d g g%[1]d t %s v %c", i, []string{"red", "red,fox", "dog"}[i%3], 'A'+i)
		}
		time.Sleep(4 * refreshDelay) // let the index link the vectors
		f.write("HPEXPIRE doc:3 %d FIELDS 2 t g", slowQueryTime.Milliseconds())
		during := map[string]string{}
		slow := f.startRound()
		err := slow.atCut(f.Context(), func() error {
			f.write("HDEL doc:0 n g t v")
			f.write("HSET doc:1 n 50 g changed t red v Z")
			// The field n is numeric, so this value makes the document impossible to index.
			f.write("HSET doc:2 n unfit")
			f.write("HSET doc:new n 60 t fox,fox,red v B")
			time.Sleep(2 * slowQueryTime)
			err := slow.Flush()
			for args, kind := range requests {
				reply, overtook := f.run(kind, args)
				if !overtook {
					f.Errorf("%s did not overtake the slow query; reply: %q", args, reply)
				}
				during[args] = reply
			}
			// Change more documents than a delta may hold. A search must then wait for the slow
			// query, and times out.
			for i := range maxDeltaKeys {
				f.write("HSET many:%d n unfit", i)
			}
			if reply, _ := f.run(rows.Search, "*"); reply != errTimeout.Error() {
				f.Errorf("search after too many writes for a delta returned %.100q, want a timeout", reply)
			}
			return err
		})
		if err != nil {
			f.Fatal(err)
		}
		for args, kind := range requests {
			if after, overtook := f.run(kind, args); after != during[args] || overtook {
				f.Errorf("%s returned\n%q during the slow query and\n"+
					"%q after it; want identical replies, the second without overtaking", args, during[args], after)
			}
		}
	})
}

// startPartialBuild makes the index treat a replica as if it had moved to this node a second ago.
func (f fixture) startPartialBuild(number int) {
	x := f.index
	x.takeTurn(f.Context())
	defer x.endTurn()
	for _, key := range x.index.Keys(func(slot int) bool { return x.slots.OfSlot(uint16(slot)) == number }) {
		x.index.Delete(key)
	}
	x.attach(x.replicas[number])
	x.buildingSince = time.Now().Add(-time.Second)
	x.publish()
}

// A stream of overlapping slow queries on the other partitions must not starve the scan of a newly
// arrived replica.
func TestBuild_OfANewReplicaFinishesDespiteSlowQueries(t *testing.T) {
	inBothModes(t, func(f fixture) {
		x := f.index
		arriving := x.data.Slots.Load().Of([]byte("doc:{a}"))
		for i := range 10 * keysPerStep {
			x.used.Store(true) // an index without a definition is retained only while in use
			f.write("HSET doc:{a}%d n 1", i)
		}
		if err := f.query(f.Context(), func(func() string) {}); err != nil {
			f.Fatal(err)
		}
		// slowQuery searches every partition except the arriving one, and holds the index for twice
		// verySlowQueryTime.
		slowQuery := func() {
			r := f.startRound()
			delete(r.barrier.times, arriving)
			r.barrier.mayOvertake = true
			_ = r.atCut(f.Context(), func() error { // the query may be declined
				timeutil.Signal(x.wake)
				time.Sleep(verySlowQueryTime + time.Millisecond)
				err := r.spendAtCut(0)
				time.Sleep(verySlowQueryTime)
				return err
			})
		}
		synctest.Wait()
		f.startPartialBuild(arriving)
		var queries sync.WaitGroup
		defer queries.Wait()
		for range 10 {
			x.used.Store(true)
			queries.Go(slowQuery)
			time.Sleep(verySlowQueryTime / 2)
		}
		if status := x.status.Load(); status.isBuilding() {
			f.Errorf("the build is unfinished, with only %d documents indexed; want it complete", status.Documents)
		}
	})
}

// While the index scans a replica that has just arrived, only the searches that include that
// partition may fail.
func TestBuild_OfANewReplicaLeavesTheOthersSearchable(t *testing.T) {
	inBothModes(t, func(f fixture) {
		x := f.index
		slots := x.data.Slots.Load()
		arriving := slots.Of([]byte("doc:a"))
		if slots.Of([]byte("doc:b")) == arriving {
			f.Fatal("doc:a and doc:b are in the same partition, but the test needs them in different partitions")
		}
		f.write("HSET doc:a n 1")
		f.write("HSET doc:b n 2")
		f.expect("doc:a=1 doc:b=2")
		all := f.startRound()
		others := f.startRound()
		delete(others.barrier.times, arriving)
		// From here on the fake clock does not advance, so the index does no background work.
		synctest.Wait()

		f.startPartialBuild(arriving)
		noop := func() error { return nil }
		if err := others.atCut(f.Context(), noop); err != nil {
			f.Errorf("search of the other partitions returned %v, want success", err)
		}
		if err := all.atCut(f.Context(), noop); !isUnfinished(err) {
			f.Errorf("search of all partitions returned %v, want an INDEXING error", err)
		}
		// Finish the scan by running the background work directly.
		for x.maintain(f.Context()) {
		}
		if x.pinned {
			f.Error("pinned = true after the scan, want false, so that searches cannot use a cut that " +
				"predates the scan")
		}
		f.expect("doc:a=1 doc:b=2")
	})
}

// A panic in a query fails that query. A panic while indexing frees the index, which is rebuilt later.
func TestIndex_SurvivesAPanic(t *testing.T) {
	inBothModes(t, func(f fixture) {
		f.write("HSET doc:1 n 1")
		if err := f.query(f.Context(), func(func() string) { panic("injected") }); err != errBug {
			f.Errorf("a query that panics returned %v, want %v", err, errBug)
		}
		f.index.takeTurn(f.Context())
		*f.index.index = index.Index{} // adding a document now panics
		f.index.endTurn()
		f.write("HSET doc:2 n 2")
		if err := f.query(f.Context(), func(func() string) {}); err != errBug {
			f.Errorf("a query on the failed index returned %v, want %v", err, errBug)
		}
		// Waiting for the backoff would let the service free the index, which has no definition.
		f.index.takeTurn(f.Context())
		f.index.failure.retryAt = time.Now().Add(-time.Second)
		f.index.endTurn()
		suite.Eventually(f, "the index has been rebuilt", func() bool {
			var got string
			err := f.query(f.Context(), func(documents func() string) { got = documents() })
			return err == nil && got == "doc:1=1 doc:2=2"
		})
	})
}
