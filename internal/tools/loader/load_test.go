package loader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"
)

// fakeStore stands in for a server in tests of Load. It stores records in a map, and can be set up
// to reject individual keys or to fail whole batches.
type fakeStore struct {
	mu      sync.Mutex
	values  map[string]string
	ttl     map[string]int64
	reject  func(key string) error
	failing int // number of upcoming batches that fail midway
}

var errDown = errors.New("server down")

func newFakeStore() *fakeStore {
	return &fakeStore{values: map[string]string{}, ttl: map[string]int64{}}
}

func (m *fakeStore) store(_ context.Context, batch []Record, fail func(int, error)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i, r := range batch {
		if m.reject != nil {
			if err := m.reject(string(r.Key)); err != nil {
				fail(i, err)
				continue
			}
		}
		if m.failing > 0 && i == len(batch)/2 {
			m.failing--
			return errDown
		}
		m.values[string(r.Key)] = string(r.Value)
		m.ttl[string(r.Key)] = r.TTL
	}
	return nil
}

// loadText loads text into m as a file named "f", in batches of 10, with the clock fixed at 1000
// ms. If configure is not nil, it may adjust the options first.
func loadText(t *testing.T, text string, f Format, m *fakeStore, configure func(*LoadOptions)) (*Progress, error) {
	t.Helper()
	in, err := NewInput(strings.NewReader(text), Options{Name: "f", Format: f})
	if err != nil {
		t.Fatal(err)
	}
	p := &Progress{}
	o := LoadOptions{Store: m.store, Name: "f", BatchSize: 10, Now: func() time.Time { return time.UnixMilli(1000) }}
	if configure != nil {
		configure(&o)
	}
	return p, Load(context.Background(), in, o, p)
}

// manyLines returns n lines, starting with "key0". In the lines format, each key's value is its
// 1-based line number.
func manyLines(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "key%d\n", i)
	}
	return b.String()
}

const thirdIsBad = `{"key":"a","value":"1"}
{"key":"b","value":"2"}
bad
{"key":"c","value":"3"}
`

func TestLoad_StoresEveryRecordOnce(t *testing.T) {
	m := newFakeStore()
	p, err := loadText(t, manyLines(1003), Lines, m, func(o *LoadOptions) { o.Prefix = "p:" })
	if err != nil {
		t.Fatal(err)
	}
	// 1003 leaves a partial last batch. key41 is on line 42, which is its value.
	if len(m.values) != 1003 || p.Loaded.Load() != 1003 || m.values["p:key41"] != "42" {
		t.Fatalf("stored %d records, counted %d, p:key41 = %q; want 1003, 1003 and 42",
			len(m.values), p.Loaded.Load(), m.values["p:key41"])
	}
}

func TestLoad_StopsAtBadLineAndStoresEarlierRecords(t *testing.T) {
	m := newFakeStore()
	_, err := loadText(t, thirdIsBad, JSONL, m, nil)
	var bad *LineError
	if !errors.As(err, &bad) || bad.Line != 3 || bad.File != "f" {
		t.Fatalf("Load() = %v, want a LineError for f:3", err)
	}
	if len(m.values) != 2 {
		t.Fatalf("stored %v, want the two records before the bad line", m.values)
	}
}

func TestLoad_SkipsAndReportsBadLinesAndRejectedRecords(t *testing.T) {
	m := newFakeStore()
	m.reject = func(key string) error {
		if key == "b" {
			return errors.New("not today")
		}
		return nil
	}
	var reported []string
	p, err := loadText(t, thirdIsBad, JSONL, m, func(o *LoadOptions) {
		o.SkipBad = true
		o.Concurrency = 1
		o.OnBad = func(err error) { reported = append(reported, err.Error()) }
	})
	// The store rejects b and line 3 is invalid, which leaves a and c.
	if err != nil || len(m.values) != 2 || p.Bad.Load() != 2 || p.Loaded.Load() != 2 {
		t.Fatalf("Load() = %v, stored %v, %d bad, %d loaded; want no error, 2 bad and 2 loaded",
			err, m.values, p.Bad.Load(), p.Loaded.Load())
	}
	all := strings.Join(reported, "\n")
	if !strings.Contains(all, "f:2: not today") || !strings.Contains(all, "f:3: not a JSON object") {
		t.Fatalf("OnBad received:\n%s\nwant errors for lines 2 and 3", all)
	}
}

func TestLoad_StopsAtRejectedRecordAndReportsItsLine(t *testing.T) {
	m := newFakeStore()
	m.reject = func(key string) error {
		if key == "key500" {
			return errors.New("not today")
		}
		return nil
	}
	_, err := loadText(t, manyLines(1000), Lines, m, nil)
	var bad *LineError
	if !errors.As(err, &bad) || bad.Line != 501 {
		t.Fatalf("Load() = %v, want a LineError for line 501", err)
	}
}

func TestLoad_RetriesABatchWhereAllowed(t *testing.T) {
	m := newFakeStore()
	// Five attempts fail midway. Retries must store every record, and count each only once.
	m.failing = 5
	retry := func(err error, attempt int) (time.Duration, bool) { return 0, errors.Is(err, errDown) && attempt < 10 }
	p, err := loadText(t, manyLines(200), Lines, m, func(o *LoadOptions) { o.Retry = retry })
	if err != nil || len(m.values) != 200 || p.Loaded.Load() != 200 {
		t.Fatalf("Load() = %v with %d stored and %d counted, want nil, 200 and 200",
			err, len(m.values), p.Loaded.Load())
	}

	m = newFakeStore()
	// The default policy does not retry errDown, so the first failed batch ends the load.
	m.failing = 1
	_, err = loadText(t, manyLines(200), Lines, m, func(o *LoadOptions) { o.Concurrency = 1 })
	if !errors.Is(err, errDown) || !strings.Contains(err.Error(), "lines 1 to 10 of f") {
		t.Fatalf("Load() without retries = %v, want errDown for lines 1 to 10", err)
	}
}

func TestLoad_NormalizesExpiry(t *testing.T) {
	m := newFakeStore()
	text := `{"key":"past","value":"1","expire_at_ms":999}
{"key":"future","value":"1","expire_at_ms":5000}
{"key":"own","value":"1","ttl_ms":70}
{"key":"none","value":"1"}`
	p, err := loadText(t, text, JSONL, m, func(o *LoadOptions) { o.TTL = time.Second })
	if err != nil {
		t.Fatal(err)
	}
	if _, found := m.values["past"]; found || p.Expired.Load() != 1 {
		t.Fatalf(`stored %v, want the key "past" to be skipped and counted as expired`, m.values)
	}
	// The clock is fixed at 1000 ms, so "future" has 4000 ms left. The default TTL of one second
	// applies only to "none".
	if m.ttl["future"] != 4000 || m.ttl["own"] != 70 || m.ttl["none"] != 1000 {
		t.Fatalf("TTLs = %v, want future:4000, own:70 and none:1000", m.ttl)
	}
}

func TestLoad_StopsWhenCanceled(t *testing.T) {
	ctx, cancel := context.WithCancelCause(context.Background())
	in, err := NewInput(endlessReader{}, Options{Name: "f", Format: Lines})
	if err != nil {
		t.Fatal(err)
	}
	stored := 0
	cause := errors.New("interrupted")
	err = Load(ctx, in, LoadOptions{Concurrency: 1, Store: func(context.Context, []Record, func(int, error)) error {
		if stored++; stored == 3 {
			cancel(cause)
		}
		return nil
	}}, &Progress{})
	if !errors.Is(err, cause) {
		t.Fatalf("Load() = %v, want the cause of the cancellation", err)
	}
}

// endlessReader produces an infinite sequence of 8-byte lines.
type endlessReader struct{}

func (endlessReader) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = 'k'
		if i%8 == 7 {
			p[i] = '\n'
		}
	}
	return len(p), nil
}

func BenchmarkLoad(b *testing.B) {
	for name, text := range map[string]string{
		"string.jsonl": `{"key":"user:1234567","value":"some text that is about as long as usual"}`,
		"hash.jsonl":   `{"key":"p:1234567","value_type":"hash","value":{"name":"Mug","price":"12.50"}}`,
		"keys.lines":   "user:1234567",
	} {
		line := []byte(text + "\n")
		format := formatOfName(name)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetBytes(int64(len(line)))
			in, err := NewInput(&repeatReader{text: line, times: b.N}, Options{Format: format})
			if err != nil {
				b.Fatal(err)
			}
			store := func(context.Context, []Record, func(int, error)) error { return nil }
			if err := Load(context.Background(), in, LoadOptions{Store: store}, &Progress{}); err != nil {
				b.Fatal(err)
			}
		})
	}
}

// repeatReader produces text the given number of times.
type repeatReader struct {
	text  []byte
	times int
}

func (r *repeatReader) Read(p []byte) (int, error) {
	if r.times == 0 {
		return 0, io.EOF
	}
	n := 0
	for r.times > 0 && n+len(r.text) <= len(p) {
		n += copy(p[n:], r.text)
		r.times--
	}
	return n, nil
}
