package workload

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Config describes a workload to run against a Target.
type Config struct {
	Mix          Mix
	Distribution Distribution // defaults to the distribution of the mix
	Records      int64        // number of records to load, or that already exist
	Prefix       string       // of all keys that the run reads, writes or deletes
	KeySize      int          // in bytes; keys are longer if the record number does not fit
	ValueSizes   Sizes
	Callers      int // number of goroutines, each with one request, batch or pipeline in flight
	Batch        int // records per request; 0 or 1 disables batching
	Pipeline     int // requests sent before waiting for a reply; 0 or 1 disables pipelining

	Load     bool          // load the records first
	Clean    bool          // delete the records at the end, including those inserted by the run
	Warmup   time.Duration // how long to run the mix before measuring
	Duration time.Duration // length of the measured run; zero means no limit
	Count    int64         // number of requests in the measured run; zero means no limit
	Rate     float64       // total requests per second; zero means as fast as possible
	Verify   bool
	Seed     uint64

	// OnTick, if non-nil, is called with the current progress once per second and at the end of
	// each phase. It is never called concurrently.
	OnTick func(Tick)
	// Classify returns the class under which an error is counted in the report. If it is nil,
	// errors are grouped by their text.
	Classify func(error) string
}

// Phase identifies one stage of a run.
type Phase string

// The phases, in the order in which they run.
const (
	PhaseLoad   Phase = "load"
	PhaseWarmup Phase = "warmup"
	PhaseRun    Phase = "run"
	PhaseVerify Phase = "verify"
	PhaseClean  Phase = "clean"
)

// Tick is a periodic progress report for a phase.
type Tick struct {
	Phase   Phase
	Elapsed time.Duration // since the phase began
	Done    int64         // requests so far in this phase
	Total   int64         // total requests in this phase, or zero if unknown
	Rate    float64       // requests per second since the last tick
	P50     time.Duration // median latency since the last tick, or zero if there were no requests
	P99     time.Duration
	Errors  int64 // so far in this phase
	Last    bool  // whether this is the phase's final tick
}

const (
	// giveUpAfter is how long a run may continue without a successful request before it is aborted.
	// Until then, errors are only counted, so that a run can measure the effect of a server
	// restart.
	giveUpAfter  = 30 * time.Second
	tickInterval = time.Second
	// bulkRecords and bulkBytes limit the size of each request in the load, verify and clean
	// phases, regardless of Config.Batch.
	bulkRecords = 100
	bulkBytes   = 1 << 20
)

// Check validates the configuration without contacting the server.
func (c Config) Check() error { return c.complete() }

// complete fills in the defaults and validates the result.
func (c *Config) complete() error {
	c.Distribution = cmp.Or(c.Distribution, c.Mix.Distribution)
	if c.Classify == nil {
		c.Classify = error.Error
	}
	c.Batch = max(c.Batch, 1)
	c.Pipeline = max(c.Pipeline, 1)
	switch {
	case c.Records < 1:
		return errors.New("there must be at least one record")
	case c.Callers < 1:
		return errors.New("there must be at least one caller")
	case c.Batch > 1 && c.Pipeline > 1:
		return errors.New("batches and pipelines cannot be combined: choose one")
	case c.Batch > 1 && c.Mix.has(Scan):
		return errors.New("scans cannot be batched")
	case c.Rate < 0:
		return errors.New("the rate must not be negative")
	case c.Verify && c.ValueSizes.Min < checksumBytes:
		return fmt.Errorf("verification requires values of at least %d bytes to hold the checksums", checksumBytes)
	}
	return nil
}

// groupSize returns the number of requests or records that a caller has in flight at a time.
func (c *Config) groupSize() int { return max(c.Batch, c.Pipeline) }

// bulkSize returns the number of records per request in the load, verify and clean phases.
func (c *Config) bulkSize() int {
	return min(max(bulkBytes/max(c.ValueSizes.Max, 1), 1), bulkRecords)
}
