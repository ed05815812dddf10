package world

import (
	"cmp"
	"flag"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

// Config configures a run. Every field except Seed has a default that is used if the field is zero.
// Most defaults are derived from the seed.
type Config struct {
	Seed       uint64
	Nodes      int // initial number of nodes: 1, 3 or 5
	MaxNodes   int // if Nodes is zero, the seed chooses between 3 and this many nodes instead
	Partitions int // 1 to 4
	Clients    int // 3 to 8
	Keys       int // number of registers, and also of counters: 1 to 8
	// SafetyMs is the duration of the phase in which faults are injected, and LivenessMs is the
	// time that the cluster has to recover afterwards. Both are in simulated milliseconds. The
	// defaults are 6,000 and 15,000.
	SafetyMs, LivenessMs int
	// Faults is a comma-separated list of fault kinds, or "none". If it is empty, the seed selects
	// the kinds.
	Faults  string
	EveryMs int // average interval between faults: 100 to 900
	// OutageMs is the length of the long outage in a run with the "outages" feature, in simulated
	// milliseconds.
	OutageMs int
	// Rate is the total number of single-key operations per second, across all clients. The default
	// is 60, or 300 in one run out of 16.
	Rate int
	// Features is a comma-separated list of optional parts of the run, or "none". If it is empty,
	// the seed selects the features.
	Features string
	// With names a feature that is added to those that the seed selects, in place of any that exclude it.
	With string
	// Mutant names a deliberate bug to enable (see package mutant). It requires the "mutants" build
	// tag.
	Mutant  string
	Verbose bool
	// Scale selects a large-cluster run, which measures the cost of the idle cluster and then
	// exercises joins, a zone outage and drains instead of random faults. Its defaults are 100
	// nodes, ten partitions per node, and a cross-partition transaction workload.
	Scale bool
	// Clusters is the number of identical idle clusters to run in this process during the Scale
	// measurement. If it is greater than 1, the run ends after the measurement. This makes cluster
	// sizes comparable: ten clusters of 10 nodes put as much pressure on the CPU caches as one
	// cluster of 100.
	Clusters int

	// CPU returns the CPU time that the process has used. It is required if Scale is set, to
	// compute [Idle].
	CPU func() time.Duration `json:"-"`

	// The remaining fields cannot be set by flags.
	Observe  bool      // whether to record Result.Events
	Scenario *Scenario // replaces the random operations and faults; implies Observe
}

// Bind defines flags in fs that set the fields of c, except for the seed.
func (c *Config) Bind(fs *flag.FlagSet) {
	fs.IntVar(&c.Nodes, "nodes", c.Nodes, "number of machines (0 lets the seed choose)")
	fs.IntVar(&c.MaxNodes, "max-nodes", c.MaxNodes, "let the seed choose between 3 and this many machines")
	fs.IntVar(&c.Partitions, "partitions", c.Partitions, "number of partitions (0 lets the seed choose)")
	fs.IntVar(&c.Clients, "clients", c.Clients, "number of clients (0 lets the seed choose)")
	fs.IntVar(&c.Keys, "keys", c.Keys, "number of registers, and also of counters (0 lets the seed choose)")
	fs.IntVar(&c.SafetyMs, "safety-ms", c.SafetyMs, "how long to inject faults, in simulated ms (0 means 6000)")
	fs.IntVar(&c.LivenessMs, "liveness-ms", c.LivenessMs, "time allowed for recovery after the faults "+
		"stop, in simulated ms (0 means 15000)")
	fs.StringVar(&c.Faults, "faults", c.Faults,
		"comma-separated `kinds` of faults, or none (default: set by the seed): "+strings.Join(kinds, " "))
	fs.IntVar(&c.EveryMs, "every-ms", c.EveryMs, "average interval between faults, in simulated ms (0 lets "+
		"the seed choose)")
	fs.IntVar(&c.OutageMs, "outage-ms", c.OutageMs, "with the outages feature, the length of the long outage, "+
		"in simulated ms (0 lets the seed choose)")
	fs.IntVar(&c.Rate, "rate", c.Rate, "single-key operations per simulated second (0 lets the seed choose)")
	fs.StringVar(&c.Features, "features", c.Features,
		"comma-separated optional `parts`, or none (default: set by the seed): "+strings.Join(featureNames(), " "))
	fs.StringVar(&c.With, "with", c.With, "add this `feature` to those that the seed chooses")
	fs.StringVar(&c.Mutant, "mutant", c.Mutant, fmt.Sprint("enable one of the laboratory's deliberate bugs: ",
		mutant.All()))
	fs.BoolVar(&c.Scale, "scale", c.Scale,
		"measure the idle cost of a large cluster (100 nodes by default), then test joins, a zone outage and drains")
	fs.IntVar(&c.Clusters, "clusters", c.Clusters, "with -scale, run this many identical clusters and "+
		"measure only their idle cost")
	fs.BoolVar(&c.Verbose, "v", c.Verbose, "print the nodes' logs")
}

// Check returns an error if c refers to an unknown mutant, fault kind or feature.
func (c *Config) Check() error {
	if _, known := mutant.Named(c.Mutant); !known && c.Mutant != "" {
		return fmt.Errorf("unknown mutant %q; choose one of %v", c.Mutant, mutant.All())
	}
	if err := checkNames("fault kind", c.Faults, kinds); err != nil {
		return err
	}
	return checkNames("feature", c.Features+","+c.With, featureNames())
}

func checkNames(what, list string, known []string) error {
	for name := range strings.SplitSeq(list, ",") {
		if name != "" && name != "none" && !slices.Contains(known, name) {
			return fmt.Errorf("unknown %s %q; choose from %v", what, name, known)
		}
	}
	return nil
}

// withDefaults returns a copy of c in which the unset fields have been filled in from the seed. It
// draws a random value for every field, even if the field is already set, so that overriding one
// field does not change the others.
func (c Config) withDefaults() Config {
	if c.Scale {
		c.Nodes = cmp.Or(c.Nodes, 100)
		c.Partitions = cmp.Or(c.Partitions, 10*c.Nodes)
		c.Keys = cmp.Or(c.Keys, 64)
		c.Clusters = max(c.Clusters, 1)
		c.Faults = "none"
		c.Features = cmp.Or(c.Features, featureSerial+","+featureAcross)
	}
	if c.Features == "" {
		c.Features = c.drawFeatures()
	}
	if c.Nodes == 0 && c.uses(featureSingle) {
		c.Nodes = 1
	}
	if c.MaxNodes >= 3 {
		least := 3
		if c.uses(featureUnattended) {
			least++
		}
		// Favor small clusters, which are much cheaper to simulate.
		sizes := c.random("nodes")
		extra := min(sizes.IntN(c.MaxNodes-1), sizes.IntN(c.MaxNodes-2))
		c.Nodes = cmp.Or(c.Nodes, max(least, 3+extra))
	}
	if c.uses(featureUnattended) { // the cluster needs a spare node
		c.Nodes = cmp.Or(c.Nodes, 4+c.random("spare nodes").IntN(4)/3)
	}
	if c.uses(featureOutages) {
		c.Faults = "none"
		c.Rate = cmp.Or(c.Rate, 20)
	}
	draw := c.stream(streamConfig)
	// Use five nodes in one run out of four, and three otherwise.
	c.Nodes = cmp.Or(c.Nodes, 3+2*(draw.IntN(4)/3))
	c.Partitions = cmp.Or(c.Partitions, 1+draw.IntN(4))
	c.Clients = cmp.Or(c.Clients, 3+draw.IntN(6))
	c.Keys = cmp.Or(c.Keys, 1+draw.IntN(8))
	c.EveryMs = cmp.Or(c.EveryMs, 100+draw.IntN(800))
	c.SafetyMs = cmp.Or(c.SafetyMs, 6000)
	c.LivenessMs = cmp.Or(c.LivenessMs, 15000)
	// Use 300 in one run out of 16, and 60 otherwise.
	c.Rate = cmp.Or(c.Rate, 60+240*(draw.IntN(16)/15))
	if drawn := c.drawKinds(draw); c.Faults == "" {
		c.Faults = drawn
	}
	return c
}

// pause returns the average interval between two operations of one client. The rate is limited
// because client operations account for most of a run's CPU time.
func (c *Config) pause() time.Duration {
	return time.Second * time.Duration(c.Clients) / time.Duration(c.Rate)
}

// These constants identify independent random streams. Each purpose has its own stream, so that
// drawing more numbers for one purpose does not affect the others.
const (
	streamConfig = iota + 1
	streamFaults
	streamDisk
	streamClock
)
