package workload

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Report is the result of a Run. `vega-client bench --json` prints it as JSON. Latencies are in
// microseconds.
type Report struct {
	Settings    Settings     `json:"settings"`
	Load        *PhaseReport `json:"load,omitempty"`
	Run         *PhaseReport `json:"run,omitempty"`
	Verify      *PhaseReport `json:"verify,omitempty"`
	Violations  Violations   `json:"violations"`
	Interrupted bool         `json:"interrupted,omitempty"`
}

// Settings is a copy of the configuration. It allows a reader to interpret a report and reproduce
// the run without knowing the command line.
type Settings struct {
	Workload     string             `json:"workload"`
	Shares       map[string]float64 `json:"shares"`
	Distribution Distribution       `json:"distribution"`
	Records      int64              `json:"records"`
	Prefix       string             `json:"prefix"`
	KeySize      int                `json:"key_size"`
	ValueSize    string             `json:"value_size"`
	Callers      int                `json:"callers"`
	Batch        int                `json:"batch"`
	Pipeline     int                `json:"pipeline"`
	Rate         float64            `json:"rate_per_second,omitempty"`
	WarmupS      float64            `json:"warmup_s"`
	DurationS    float64            `json:"duration_s,omitempty"`
	Count        int64              `json:"count,omitempty"`
	Verify       bool               `json:"verify"`
	Seed         uint64             `json:"seed"`
	// The remaining fields are filled in by the caller of Run.
	Protocol    string `json:"protocol,omitempty"`
	Address     string `json:"address,omitempty"`
	Connections int    `json:"connections,omitempty"`
}

// PhaseReport contains the results of one phase.
type PhaseReport struct {
	Seconds   float64          `json:"seconds"`
	Ops       int64            `json:"ops"` // records read, written or scanned
	PerSecond float64          `json:"ops_per_s"`
	Misses    int64            `json:"misses"` // reads of missing records
	Errors    map[string]int64 `json:"errors,omitempty"`
	All       Latency          `json:"all"`
	Kinds     []Latency        `json:"kinds"`
	Series    []Point          `json:"series,omitempty"`

	byKind [numKinds]*hdrhistogram.Histogram
}

// Latency summarizes the latencies of one kind of request, in microseconds.
type Latency struct {
	Kind  string  `json:"kind"`
	Ops   int64   `json:"ops"`
	Count int64   `json:"samples"` // a batch counts as one sample
	Mean  float64 `json:"mean_us"`
	Min   float64 `json:"min_us"`
	P50   float64 `json:"p50_us"`
	P90   float64 `json:"p90_us"`
	P95   float64 `json:"p95_us"`
	P99   float64 `json:"p99_us"`
	P999  float64 `json:"p999_us"`
	P9999 float64 `json:"p9999_us"`
	Max   float64 `json:"max_us"`
	// HDR is the complete histogram in nanoseconds, for use by other tools. It is in HdrHistogram's
	// compressed V2 format, encoded as base64.
	HDR string `json:"hdr,omitempty"`
}

// Point holds the measurements for one tick of a phase, which normally lasts one second.
type Point struct {
	Seconds   float64 `json:"t_s"`
	PerSecond float64 `json:"ops_per_s"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	Errors    int64   `json:"errors"`
}

// Violations describes the incorrect values and versions that verification found.
type Violations struct {
	Count int64    `json:"count"`
	First []string `json:"first,omitempty"`
}

func newReport(c *Config) *Report {
	shares := make(map[string]float64)
	for k := range numKinds {
		if c.Mix.has(k) {
			shares[k.String()] = c.Mix.Shares[k]
		}
	}
	longestKey := appendKey(nil, c.Prefix, c.Records-1, c.KeySize)
	return &Report{Settings: Settings{
		Workload: c.Mix.Name, Shares: shares, Distribution: c.Distribution, Records: c.Records,
		Prefix: c.Prefix, KeySize: len(longestKey), ValueSize: c.ValueSizes.String(),
		Callers: c.Callers, Batch: c.Batch, Pipeline: c.Pipeline, Rate: c.Rate,
		WarmupS: c.Warmup.Seconds(), DurationS: c.Duration.Seconds(), Count: c.Count,
		Verify: c.Verify, Seed: c.Seed,
	}}
}

func newPhaseReport(o *phaseResult) *PhaseReport {
	p := &PhaseReport{
		Seconds: seconds(o.elapsed), Ops: o.total.totalOps(), Misses: o.total.misses,
		Errors: maps.Clone(o.total.errors), Series: o.series,
		byKind: o.total.latency,
	}
	if o.elapsed > 0 {
		p.PerSecond = round(float64(p.Ops) / o.elapsed.Seconds())
	}
	for k := range numKinds {
		if h := o.total.latency[k]; h != nil && h.TotalCount() > 0 {
			p.Kinds = append(p.Kinds, newLatency(k.String(), o.total.ops[k], h))
		}
	}
	p.All = newLatency("all", p.Ops, o.total.all())
	return p
}

func newLatency(kind string, ops int64, h *hdrhistogram.Histogram) Latency {
	l := Latency{Kind: kind, Ops: ops, Count: h.TotalCount()}
	if l.Count == 0 {
		return l
	}
	at := func(percentile float64) float64 { return micros(time.Duration(h.ValueAtPercentile(percentile))) }
	l.Mean = micros(time.Duration(h.Mean()))
	l.Min = micros(time.Duration(h.Min()))
	l.Max = micros(time.Duration(h.Max()))
	l.P50 = at(50)
	l.P90 = at(90)
	l.P95 = at(95)
	l.P99 = at(99)
	l.P999 = at(99.9)
	l.P9999 = at(99.99)
	if text, err := h.EncodeV2(); err == nil {
		l.HDR = string(text)
	}
	return l
}

// ErrorClasses returns the classes of the errors that occurred, sorted by name.
func (p *PhaseReport) ErrorClasses() []string { return slices.Sorted(maps.Keys(p.Errors)) }

// micros converts d to microseconds, rounded to one decimal place.
func micros(d time.Duration) float64 { return math.Round(float64(d)/100) / 10 }

// seconds converts d to seconds, rounded to the millisecond.
func seconds(d time.Duration) float64 { return math.Round(d.Seconds()*1000) / 1000 }

// round rounds x to one decimal place.
func round(x float64) float64 { return math.Round(x*10) / 10 }
