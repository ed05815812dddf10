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

// Config configures a run. Every field except Seed has a default if it is zero; most defaults
// depend on the seed.
type Config struct {
	Seed       uint64
	Nodes      int // at the beginning: 1, 3 or 5
	Partitions int // 1 to 4
	Clients    int // 3 to 8
	Keys       int // registers, and as many counters; 1 to 8
	// SafetyMs is the duration of the faults, LivenessMs the time limit to recover after they have
	// ended. Simulated time; defaults 6,000 and 15,000.
	SafetyMs, LivenessMs int
	// Faults are the kinds of faults, separated by commas; "none": none; "": the seed chooses.
	Faults  string
	EveryMs int // average time between two faults; 100 to 900
	Rate    int // operations on single keys per second, of all clients together; 60, and in one run of 16 300
	// Features are the optional parts of the run, separated by commas; "none": none; "": the seed chooses.
	Features string
	Mutant   string // one of the laboratory's known bugs (package mutant); needs the build tag mutants
	Verbose  bool
	// Scale replaces the drawn faults by joins, the loss of a zone and drains, and measures the idle
	// cluster. The defaults are then 100 nodes, ten partitions for each, and transactions across them.
	Scale bool
	// Clusters is the number of equal clusters that are idle in this process while Scale measures. Above 1, the
	// run ends after the measurement. Ten clusters of 10 nodes need the processor's caches as much as one of 100.
	Clusters int

	// CPU returns the processor time of the process, for [Idle]. Scale needs it.
	CPU func() time.Duration `json:"-"`

	// These have no flags.
	Observe  bool      // record Result.Events
	Scenario *Scenario // replaces the drawn operations and faults, and implies Observe
}

// Bind defines a flag in fs for each field of c except the seed.
func (c *Config) Bind(fs *flag.FlagSet) {
	fs.IntVar(&c.Nodes, "nodes", c.Nodes, "machines; 0: by the seed")
	fs.IntVar(&c.Partitions, "partitions", c.Partitions, "partitions; 0: by the seed")
	fs.IntVar(&c.Clients, "clients", c.Clients, "clients; 0: by the seed")
	fs.IntVar(&c.Keys, "keys", c.Keys, "registers, and as many counters; 0: by the seed")
	fs.IntVar(&c.SafetyMs, "safety-ms", c.SafetyMs, "how long faults come, in simulated ms; 0: 6000")
	fs.IntVar(&c.LivenessMs, "liveness-ms", c.LivenessMs, "how long recovery may take when they have ended; 0: 15000")
	fs.StringVar(&c.Faults, "faults", c.Faults,
		"`kinds` of faults, with commas; none; empty: by the seed. "+strings.Join(kinds, " "))
	fs.IntVar(&c.EveryMs, "every-ms", c.EveryMs, "average time between two faults, in simulated ms; 0: by the seed")
	fs.IntVar(&c.Rate, "rate", c.Rate, "operations on single keys per simulated second; 0: by the seed")
	fs.StringVar(&c.Features, "features", c.Features,
		"optional `parts` of a run, with commas; none; empty: by the seed. "+strings.Join(featureNames(), " "))
	fs.StringVar(&c.Mutant, "mutant", c.Mutant, fmt.Sprint("switch on one of the laboratory's bugs: ", mutant.All()))
	fs.BoolVar(&c.Scale, "scale", c.Scale,
		"a large cluster (default: 100 nodes) through joins, the loss of a zone and drains, and its idle cost")
	fs.IntVar(&c.Clusters, "clusters", c.Clusters, "with -scale: measure only the idle cost, of this many equal clusters")
	fs.BoolVar(&c.Verbose, "v", c.Verbose, "print the logs of the nodes")
}

// Check returns an error if c names something that does not exist.
func (c *Config) Check() error {
	if _, known := mutant.Named(c.Mutant); !known && c.Mutant != "" {
		return fmt.Errorf("there is no switch for a bug %q, only for %v", c.Mutant, mutant.All())
	}
	if err := checkNames("kind of faults", c.Faults, kinds); err != nil {
		return err
	}
	return checkNames("feature", c.Features, featureNames())
}

func checkNames(what, list string, known []string) error {
	for name := range strings.SplitSeq(list, ",") {
		if name != "" && name != "none" && !slices.Contains(known, name) {
			return fmt.Errorf("there is no %s %q: %v", what, name, known)
		}
	}
	return nil
}

// withDefaults draws what is not set. It always draws everything, so setting one field does not
// change the others.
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
	draw := c.stream(streamConfig)
	c.Nodes = cmp.Or(c.Nodes, 3+2*(draw.IntN(4)/3))
	c.Partitions = cmp.Or(c.Partitions, 1+draw.IntN(4))
	c.Clients = cmp.Or(c.Clients, 3+draw.IntN(6))
	c.Keys = cmp.Or(c.Keys, 1+draw.IntN(8))
	c.EveryMs = cmp.Or(c.EveryMs, 100+draw.IntN(800))
	c.SafetyMs = cmp.Or(c.SafetyMs, 6000)
	c.LivenessMs = cmp.Or(c.LivenessMs, 15000)
	c.Rate = cmp.Or(c.Rate, 60+240*(draw.IntN(16)/15))
	if drawn := c.drawKinds(draw); c.Faults == "" {
		c.Faults = drawn
	}
	return c
}

// pause returns the average time between two operations of a client. Operations take most of the
// processor time of a run.
func (c *Config) pause() time.Duration {
	return time.Second * time.Duration(c.Clients) / time.Duration(c.Rate)
}

// Each purpose has its own random numbers, so that more draws for one do not change the others.
const (
	streamConfig = iota + 1
	streamFaults
	streamDisk
	streamClock
)
