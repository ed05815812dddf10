package world

import (
	"cmp"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"strings"
)

// feature is an optional part of a run: a workload, a setting of the nodes, or something that an operator does.
type feature struct {
	name    string
	oneIn   int    // one run in this many draws it
	without string // earlier features that exclude it, with commas
}

// features are all features, in the order in which they are drawn.
var features = slices.Concat(clusterFeatures, workloadFeatures)

// random returns the random numbers for a purpose. More draws for one purpose do not change the others.
func (c *Config) random(purpose string) *rand.Rand {
	return c.stream(hashOf([]byte(purpose)))
}

func (c *Config) stream(purpose uint64) *rand.Rand { return rand.New(rand.NewPCG(c.Seed, purpose)) }

func hashOf(b []byte) uint64 {
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

// drawFeatures returns the features of the seed.
func (c *Config) drawFeatures() string {
	var drawn []string
	for _, f := range features {
		excluded := slices.ContainsFunc(drawn, func(name string) bool { return listed(f.without, name) })
		isPolicy := f.name == featureEverySec || f.name == featureNever
		if isPolicy && slices.Contains(drawn, featureLasting) {
			f.oneIn = 3 // each policy meets a hung disk in another way
		}
		if !excluded && c.random("draw "+f.name).IntN(f.oneIn) == 0 {
			drawn = append(drawn, f.name)
		}
	}
	return cmp.Or(strings.Join(drawn, ","), "none")
}

// uses reports whether the run has a feature.
func (c *Config) uses(name string) bool { return listed(c.Features, name) }

// listed reports whether a list with commas contains a name.
func listed(list, name string) bool { return slices.Contains(strings.Split(list, ","), name) }

func featureNames() (names []string) {
	for _, f := range features {
		names = append(names, f.name)
	}
	return names
}
