package world

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
)

// A feature is an optional part of a simulated run, such as a workload, a node setting or an
// operator action. Each run draws its own subset from its seed, so that many runs together cover
// many combinations.
type feature struct {
	name       string
	oneIn      int    // the feature is selected with probability 1/oneIn
	excludedBy string // comma-separated list of earlier features that exclude this one
}

// features lists all features in the order in which they are considered for selection.
var features = slices.Concat(clusterFeatures, workloadFeatures)

// One run in outagesOneIn has long outages, and draws from outageFeatures instead of features.
const outagesOneIn = 6

// outageFeatures lists the features that can accompany long outages. It leaves out operator actions
// that move replicas, because the liveness check must know which groups have a majority.
var outageFeatures = []feature{
	{featureOutages, 1, ""},
	{featureSingle, 15, ""},
	{featureUnattended, 4, "single"},
	{featureZones, 8, ""},
	{featureTransfers, 3, ""},
	{featureRelay, 8, ""},
	{featureTogether, 3, ""},
	{featurePubSub, 2, ""},
	{featureBursts, 6, ""},
	{featureEvents, 4, ""},
	{featureQueues, 2, ""},
	{featureIdleWorkers, 20, "single,bursts"}, // small buffers cannot hold that many connections
	{featureStreams, 6, ""},
	{featureSerial, 8, ""},
	{featureAcross, 1, ""},
	{featureScripts, 8, ""},
	{featurePipelines, 12, ""},
	{featureLogins, 6, ""},
	{featureExpiry, 8, ""},
	{featureWatches, 4, ""},
	{featureFeed, 8, ""},
	{featureBackups, 12, ""},
	{featureSearch, 8, ""},
	{featureLocks, 4, ""},
}

// random returns the random stream for the named purpose. Streams are independent, so drawing more
// numbers from one does not affect the others.
func (c *Config) random(purpose string) *rand.Rand {
	return c.stream(hashOf([]byte(purpose)))
}

func (c *Config) stream(purpose uint64) *rand.Rand { return rand.New(rand.NewPCG(c.Seed, purpose)) }

func hashOf(b []byte) uint64 {
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

// drawFeatures selects features based on the seed, and returns them as a comma-separated list, or
// "none". Each feature is drawn from its own random stream, so adding a feature does not change the
// draws for the others.
func (c *Config) drawFeatures() string {
	candidates := features
	if c.random("draw "+featureOutages).IntN(outagesOneIn) == 0 {
		candidates = outageFeatures
	}
	var drawn []string
	for _, f := range candidates {
		excluded := slices.ContainsFunc(drawn, func(name string) bool { return listed(f.excludedBy, name) })
		// The "lasting" feature gives one node a persistent fault, such as a hung disk. Such runs
		// use the fsync policies everysec and never more often.
		isPolicy := f.name == featureEverySec || f.name == featureNever
		if isPolicy && slices.Contains(drawn, featureLasting) {
			f.oneIn = 3 // each fsync policy reacts differently to a hung disk
		}
		if !excluded && c.random("draw "+f.name).IntN(f.oneIn) == 0 {
			drawn = append(drawn, f.name)
		}
	}
	if i := slices.IndexFunc(features, func(f feature) bool { return f.name == c.With }); i >= 0 {
		conflicts := func(name string) bool { return name == c.With || listed(features[i].excludedBy, name) }
		drawn = append(slices.DeleteFunc(drawn, conflicts), c.With)
	}
	return cmp.Or(strings.Join(drawn, ","), "none")
}

// uses reports whether the named feature is enabled for the run.
func (c *Config) uses(name string) bool { return listed(c.Features, name) }

// listed reports whether a comma-separated list contains name.
func listed(list, name string) bool { return slices.Contains(strings.Split(list, ","), name) }

func featureNames() []string {
	names := []string{featureOutages, featureUnattended}
	for _, f := range features {
		names = append(names, f.name)
	}
	return names
}
