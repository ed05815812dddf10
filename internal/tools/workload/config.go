package workload

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// Config defines a workload for a Target.
type Config struct {
	Mix          Mix
	Distribution Distribution // empty: the default of the mix
	Records      int64        // number of records to load, or that exist already
	KeySize      int          // bytes; longer if the record numbers need it
	ValueSizes   Sizes
	Callers      int // goroutines; each has one request, batch or pipeline in progress
	Batch        int // records per request; 0 or 1: single requests
	Pipeline     int // requests sent before waiting for the first reply; 0 or 1: no pipelining

	Load     bool          // load the records first
	Clean    bool          // delete them at the end, and those that the run has inserted
	Warmup   time.Duration // time before the measured run
	Duration time.Duration // duration of the measured run; 0: no time limit
	Count    int64         // number of requests in the measured run; 0: no limit
	Rate     float64       // requests per second, over all callers; 0: as fast as possible
	Verify   bool
	Seed     uint64

	// OnTick receives the progress once per second and at the end of each phase, from one goroutine at a
	// time. May be nil.
	OnTick func(Tick)
	// Classify returns the class of an error for the report. nil: the text of the error.
	Classify func(error) string
}

// Phase is a part of a run.
type Phase string

// The phases, in order.
const (
	PhaseLoad   Phase = "load"
	PhaseWarmup Phase = "warmup"
	PhaseRun    Phase = "run"
	PhaseVerify Phase = "verify"
	PhaseClean  Phase = "clean"
)

// Tick is the progress of a phase.
type Tick struct {
	Phase   Phase
	Elapsed time.Duration // since the phase began
	Done    int64         // requests so far in this phase
	Of      int64         // total requests of this phase; 0: unknown
	Rate    float64       // requests per second since the last tick
	P50     time.Duration // median latency of the requests since the last tick; 0: there were none
	P99     time.Duration
	Errors  int64 // so far in this phase
	Last    bool  // the phase is over
}

const (
	// giveUpAfter ends a run in which no request has succeeded for this time. Until then errors are counted
	// and the load continues, so that a run can measure a restart of the server.
	giveUpAfter  = 30 * time.Second
	tickInterval = time.Second
	// Loading and the final check use batches of this size, whatever is measured.
	bulkRecords = 100
	bulkBytes   = 1 << 20
)

// Check returns an error if c contains a contradiction. It sends nothing.
func (c Config) Check() error { return c.complete() }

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
		return errors.New("the rate may not be negative")
	case c.Verify && c.ValueSizes.Min < checksumBytes:
		return fmt.Errorf("values need at least %d bytes to carry the checksums of a verification", checksumBytes)
	}
	return nil
}

// group returns the number of requests or records that a caller has in progress at a time.
func (c *Config) group() int { return max(c.Batch, c.Pipeline) }

func (c *Config) bulk() int {
	return min(max(bulkBytes/max(c.ValueSizes.Max, 1), 1), bulkRecords)
}
