package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"math"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeServer is an in-memory Target that can inject delays, errors and lost writes. The tests in
// this file run the load generator against it and check the resulting report. Tests that depend on
// time run in a synctest bubble, where the clock is simulated.
//
// The delay and err hooks are optional. They receive the number of the call to Do, starting at 1.
type fakeServer struct {
	mu          sync.Mutex
	values      map[string][]byte
	versions    map[string]uint64
	lastVersion uint64
	counts      [numKinds]int64
	calls       int64
	batches     int64
	delay       func(call int64) time.Duration
	err         func(call int64) error
	loseWrites  bool // acknowledge updates without applying them
}

func newFakeServer() *fakeServer {
	return &fakeServer{values: map[string][]byte{}, versions: map[string]uint64{}}
}

func (f *fakeServer) Conn(context.Context) (Conn, error) { return f, nil }
func (f *fakeServer) Close() error                       { return nil }

func (f *fakeServer) Do(_ context.Context, ops []Op, batch bool) {
	f.mu.Lock()
	f.calls++
	call := f.calls
	if batch {
		f.batches++
	}
	f.mu.Unlock()
	if f.delay != nil {
		time.Sleep(f.delay(call)) // simulated service time, in a synctest bubble
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range ops {
		op := &ops[i]
		if batch && op.Kind != ops[0].Kind {
			panic("batch contains ops of different kinds")
		}
		if f.err != nil {
			if op.Err = f.err(call); op.Err != nil {
				continue
			}
		}
		f.execute(op)
	}
}

// execute runs a single op. The caller must hold f.mu.
func (f *fakeServer) execute(op *Op) {
	f.counts[op.Kind]++
	key := string(op.Key)
	switch op.Kind {
	case Read:
		var value []byte
		value, op.Found = f.values[key]
		op.Got = append(op.Got[:0], value...)
		op.Version = f.versions[key]
	case Scan:
		op.Scanned = min(op.Limit, len(f.values))
	case Update, Insert:
		f.lastVersion++
		op.Version = f.lastVersion
		// A key's first write is always applied, so that the load phase succeeds even with
		// loseWrites.
		if !f.loseWrites || f.values[key] == nil {
			f.values[key] = bytes.Clone(op.Value)
			f.versions[key] = f.lastVersion
		}
	}
}

// testConfig returns a configuration that loads 500 records and then sends 4,000 requests from four
// concurrent callers. The mix is one of the YCSB core workloads: "a" (half reads, half updates),
// "b" (mostly reads), "c" (only reads), "d" (reads and inserts), "e" (scans and inserts) or "f"
// (reads and read-modify-writes).
func testConfig(t *testing.T, mix string) Config {
	t.Helper()
	m, err := ParseMix(mix)
	if err != nil {
		t.Fatal(err)
	}
	return Config{Mix: m, Records: 500, Prefix: "user", KeySize: 16, ValueSizes: Sizes{16, 64}, Callers: 4, Load: true, Count: 4000, Seed: 1}
}

func TestRun_SendsTheConfiguredMix(t *testing.T) {
	for _, mix := range []string{"a", "b", "c", "d", "e", "f"} {
		for _, group := range []struct{ batch, pipeline int }{{1, 1}, {10, 1}, {1, 10}} {
			// Scans cannot be batched.
			if mix == "e" && group.batch > 1 {
				continue
			}
			server := newFakeServer()
			cfg := testConfig(t, mix)
			cfg.Batch = group.batch
			cfg.Pipeline = group.pipeline
			cfg.Verify = true
			report, err := Run(context.Background(), server, cfg)
			if err != nil {
				t.Fatal(err)
			}
			// The final verification reads every record, and mixes with inserts end up with more
			// than 500.
			if report.Run.Ops != 4000 || report.Load.Ops != 500 || report.Verify.Ops < 500 {
				t.Errorf("mix %s, group %v: ran %d ops, loaded %d and verified %d; want 4000, 500 and at least 500",
					mix, group, report.Run.Ops, report.Load.Ops, report.Verify.Ops)
			}
			if report.Violations.Count != 0 || len(report.Run.Errors) != 0 || report.Run.Misses != 0 {
				t.Errorf("mix %s, group %v: got violations %+v, errors %v and %d misses, want none",
					mix, group, report.Violations, report.Run.Errors, report.Run.Misses)
			}
			var ops int64
			for _, k := range report.Run.Kinds {
				ops += k.Ops
				share := float64(k.Ops) / 4000
				want := report.Settings.Shares[k.Kind]
				// Allow six standard deviations. The kind is drawn once per batch, so batching
				// reduces the sample size.
				if math.Abs(share-want) > 6*math.Sqrt(want*(1-want)/(4000/float64(group.batch)))+1e-9 {
					t.Errorf("mix %s, group %v: share of %s = %.3f, want %.3f", mix, group, k.Kind, share, want)
				}
			}
			if ops != 4000 {
				t.Errorf("mix %s, group %v: sum of ops over all kinds = %d, want 4000", mix, group, ops)
			}
		}
	}
}

func TestRun_SameSeedSendsTheSameRequests(t *testing.T) {
	run := func(seed uint64) [numKinds]int64 {
		server := newFakeServer()
		cfg := testConfig(t, "a")
		cfg.Callers = 1
		cfg.Seed = seed
		if _, err := Run(context.Background(), server, cfg); err != nil {
			t.Fatal(err)
		}
		return server.counts
	}
	first := run(5)
	if run(5) != first {
		t.Error("two runs with the same seed sent different requests")
	}
	if run(6) == first {
		t.Error("two runs with different seeds sent the same requests")
	}
}

func TestVerification_FindsLostWrites(t *testing.T) {
	server := newFakeServer()
	server.loseWrites = true
	cfg := testConfig(t, "a")
	cfg.Verify = true
	report, err := Run(context.Background(), server, cfg)
	if err != nil {
		t.Fatal(err)
	}
	if report.Violations.Count == 0 || !strings.Contains(report.Violations.First[0], "a write was acknowledged") {
		t.Fatalf("violations = %+v, want the first to report a lost write", report.Violations)
	}
}

func TestVerification_FindsMissingAndCorruptRecords(t *testing.T) {
	server := newFakeServer()
	cfg := testConfig(t, "c")
	cfg.Verify = true
	cfg.OnTick = func(tick Tick) {
		// When the load phase ends, delete record 7 and flip a bit in record 8. Mix c only reads,
		// so nothing repairs them.
		if tick.Phase == PhaseLoad && tick.Last {
			server.mu.Lock()
			defer server.mu.Unlock()
			delete(server.values, "user000000000007")
			server.values["user000000000008"][0] ^= 1
		}
	}
	report, err := Run(context.Background(), server, cfg)
	if err != nil {
		t.Fatal(err)
	}
	all := strings.Join(report.Violations.First, "\n")
	for _, want := range []string{"user000000000007: key not found", "user000000000008: "} {
		if !strings.Contains(all, want) {
			t.Errorf("violations = %+v, want one that contains %q", report.Violations, want)
		}
	}
}

// In an open loop, requests are due at a fixed rate regardless of how fast the server replies.
// Latency must be measured from the time a request was due, or a stall would be underreported.
func TestOpenLoop_LatencyIncludesQueueingDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer()
		// A single caller sends 100 requests per second. Each takes 1 ms, except that the 50th
		// stalls for a second.
		server.delay = func(call int64) time.Duration {
			if call == 50 {
				return time.Second
			}
			return time.Millisecond
		}
		cfg := testConfig(t, "c")
		cfg.Load = false
		cfg.Callers = 1
		cfg.Rate = 100
		cfg.Count = 300
		report, err := Run(context.Background(), server, cfg)
		if err != nil {
			t.Fatal(err)
		}
		all := report.Run.All
		if all.P50 > 1100 || all.Max < 990_000 {
			t.Errorf("p50 = %v µs and max = %v µs, want about 1 ms and 1 s", all.P50, all.Max)
		}
		// The stall delayed about 100 of the 300 requests, so it must show up in the 90th
		// percentile and not only in the maximum.
		if all.P90 < 500_000 {
			t.Errorf("p90 = %v µs, want at least 500 ms because of the requests that were due "+
				"during the stall", all.P90)
		}
		if report.Run.Seconds < 2.9 || report.Run.Seconds > 3.2 {
			t.Errorf("300 requests at 100 per second took %v s, want about 3 s", report.Run.Seconds)
		}
	})
}

// In a closed loop, each caller sends its next request as soon as the previous one completes. Four
// callers at 1 ms per request complete 20,000 requests in the five measured seconds.
func TestClosedLoop_WarmsUpAndRunsForTheConfiguredDuration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer()
		server.delay = func(int64) time.Duration { return time.Millisecond }
		cfg := testConfig(t, "a")
		cfg.Count = 0
		cfg.Duration = 5 * time.Second
		cfg.Warmup = 2 * time.Second
		cfg.Load = false
		var ticks []Tick
		cfg.OnTick = func(tick Tick) { ticks = append(ticks, tick) }
		report, err := Run(context.Background(), server, cfg)
		if err != nil {
			t.Fatal(err)
		}
		if report.Run.Ops < 19_900 || report.Run.Ops > 20_010 || report.Run.Seconds < 4.99 || report.Run.Seconds > 5.01 {
			t.Errorf("measured %d requests in %v s, want about 20,000 in 5 s", report.Run.Ops, report.Run.Seconds)
		}
		// The series has a point for each measured second. The ticks also cover the two seconds of
		// warmup and the end of a phase.
		if len(report.Run.Series) < 5 || len(ticks) < 8 {
			t.Errorf("got %d points and %d ticks, want at least 5 and 8", len(report.Run.Series), len(ticks))
		}
		if warm := ticks[0]; warm.Phase != PhaseWarmup || warm.P50 < 900*time.Microsecond || warm.P50 > 1100*time.Microsecond {
			t.Errorf("first tick = %+v, want the warmup phase and a median of about 1 ms", warm)
		}
	})
}

func TestRun_CountsErrorsAndContinues(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer()
		server.err = func(call int64) error {
			// Simulate a temporary outage. The failures must be counted as errors, but not as
			// verification violations.
			if call > 100 && call <= 200 {
				return errors.New("down for a while")
			}
			return nil
		}
		server.delay = func(int64) time.Duration { return time.Millisecond }
		cfg := testConfig(t, "a")
		cfg.Verify = true
		report, err := Run(context.Background(), server, cfg)
		if err != nil {
			t.Fatal(err)
		}
		if n := report.Run.Errors["down for a while"]; n == 0 || n > 100 {
			t.Errorf("errors = %v, want between 1 and 100 injected errors", report.Run.Errors)
		}
		if report.Violations.Count != 0 {
			t.Errorf("violations = %+v, want none", report.Violations)
		}
	})
}

func TestRun_GivesUpWhenNoRequestSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := errors.New("server down")
		server := newFakeServer()
		server.err = func(call int64) error {
			// Simulate a server that goes down permanently after 50 calls.
			if call > 50 {
				return down
			}
			return nil
		}
		start := time.Now()
		cfg := testConfig(t, "a")
		cfg.Count = 1e6
		report, err := Run(context.Background(), server, cfg)
		if !errors.Is(err, down) || !strings.Contains(err.Error(), "no request has succeeded for 30s") {
			t.Fatalf("Run() = %v, want it to give up after 30s and wrap the server's error", err)
		}
		if report == nil || report.Run == nil {
			t.Fatal("Run() gave up without returning a partial report")
		}
		if took := time.Since(start); took > 35*time.Second {
			t.Fatalf("Run() gave up after %v, want at most 35s", took)
		}
	})
}

func TestLoadPhase_RetriesUntilAllRecordsAreStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer()
		server.err = func(call int64) error {
			// Every other call fails, so the load can complete only by retrying.
			if call%2 == 1 {
				return errors.New("busy")
			}
			return nil
		}
		cfg := testConfig(t, "c")
		cfg.Records = 5000
		cfg.Count = 0
		report, err := Run(context.Background(), server, cfg)
		if err != nil || len(server.values) != 5000 || report.Load.Ops != 5000 {
			t.Fatalf("Run() = %v with %d records stored and %d reported, want nil, 5000 and 5000",
				err, len(server.values), report.Load.Ops)
		}
	})
}

func TestRun_InterruptedRunHasAPartialReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer()
		server.delay = func(int64) time.Duration { return time.Millisecond }
		ctx, cancel := context.WithCancel(context.Background())
		cfg := testConfig(t, "a")
		cfg.Load = false
		cfg.Count = 0
		cfg.Duration = time.Hour
		cfg.OnTick = func(tick Tick) {
			if tick.Elapsed >= 3*time.Second {
				cancel()
			}
		}
		report, err := Run(ctx, server, cfg)
		// Four callers at 1 ms per request complete about 12,000 requests in the three seconds
		// before the cancellation.
		if err != nil || !report.Interrupted || report.Run.Ops < 11_000 || len(report.Run.Errors) != 0 {
			t.Fatalf("Run() returned %v and %+v, want an interrupted run of at least 11,000 operations without errors",
				err, report.Run)
		}
	})
}

func TestRun_RejectsContradictoryOptions(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"no records": func(c *Config) { c.Records = 0 }, "no callers": func(c *Config) { c.Callers = 0 },
		"batch and pipeline":         func(c *Config) { c.Batch, c.Pipeline = 2, 2 },
		"values too small to verify": func(c *Config) { c.Verify, c.ValueSizes = true, Sizes{4, 4} },
		"negative rate":              func(c *Config) { c.Rate = -1 },
		"batched scans":              func(c *Config) { c.Mix, _ = ParseMix("e"); c.Batch = 2 },
	} {
		cfg := testConfig(t, "a")
		change(&cfg)
		if _, err := Run(context.Background(), newFakeServer(), cfg); err == nil {
			t.Errorf("%s: Run() succeeded, want an error", name)
		}
	}
}

func TestReport_CanBeMarshaledAndPlotted(t *testing.T) {
	cfg := testConfig(t, "f")
	report, err := Run(context.Background(), newFakeServer(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(report)
	if err != nil || !bytes.Contains(text, []byte(`"read-modify-write"`)) || !bytes.Contains(text, []byte(`"seed":1`)) {
		t.Fatalf("Marshal() returned %v and %s, want the kinds of requests and the seed", err, text)
	}
	var out bytes.Buffer
	if err := WritePlot(&out, report); err != nil || !strings.Contains(out.String(), ">read-modify-write</text>") {
		t.Errorf("WritePlot() returned %v and %s, want a legend with read-modify-write", err, &out)
	}
	if err := WritePlot(&bytes.Buffer{}, &Report{}); err == nil {
		t.Error("WritePlot() accepted a report without a run")
	}
}

func BenchmarkCallerOverhead(b *testing.B) {
	m, _ := ParseMix("a")
	cfg := Config{Mix: m, Records: 1e6, Prefix: "user", KeySize: 16, ValueSizes: Sizes{64, 64}, Callers: 1, Seed: 1}
	if err := cfg.complete(); err != nil {
		b.Fatal(err)
	}
	r := &run{cfg: cfg, recorder: newRecorder(1), records: newRecords(cfg.Records), pool: newPool(1, cfg.ValueSizes)}
	if err := r.openCallers(context.Background(), nopServer{}); err != nil {
		b.Fatal(err)
	}
	c := r.callers[0]
	c.begin(b.Context(), time.Now(), true)
	b.ReportAllocs()
	for b.Loop() {
		c.step(context.Background())
	}
}

// nopServer is a Target that completes every request immediately.
type nopServer struct{}

func (nopServer) Conn(context.Context) (Conn, error)     { return nopServer{}, nil }
func (nopServer) Close() error                           { return nil }
func (nopServer) Do(_ context.Context, ops []Op, _ bool) { ops[0].Found = true }
