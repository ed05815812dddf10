package world

import (
	"math/rand/v2"
	"strings"
)

// These are the kinds of faults, as accepted by the -faults flag.
const (
	kindPower       = "power"       // power failures on one machine or on all of them
	kindKill        = "kill"        // kill -9 and graceful restarts
	kindLinks       = "links"       // cut, slow and lossy links, and connection resets
	kindDisk        = "disk"        // I/O errors (EIO)
	kindFull        = "full"        // full disks
	kindStalls      = "stalls"      // slow disks and disks that hang temporarily
	kindPauses      = "pauses"      // paused processes and suspended machines
	kindClocks      = "clocks"      // clocks that drift and jump
	kindCorruption  = "damage"      // flipped bits and misplaced sectors
	kindDescriptors = "descriptors" // too many open files
)

var kinds = []string{
	kindPower, kindKill, kindLinks, kindDisk, kindFull, kindStalls, kindPauses, kindClocks,
	kindCorruption, kindDescriptors,
}

// drawKinds selects the kinds of faults for a simulated run, and returns them as a comma-separated
// list or "none". Each kind is included with probability 1/2, and one run in twenty has no faults
// at all. Runs with featureRolling have none either, because they test graceful restarts in an
// otherwise healthy cluster.
func (c *Config) drawKinds(rng *rand.Rand) string {
	var drawn []string
	for _, kind := range kinds {
		if rng.IntN(2) > 0 && c.tolerates(kind) {
			drawn = append(drawn, kind)
		}
	}
	if rng.IntN(20) == 0 || len(drawn) == 0 || c.uses(featureRolling) {
		return "none"
	}
	return strings.Join(drawn, ",")
}

// tolerates reports whether the cluster is guaranteed to survive the given kind of fault with the
// run's features (its optional settings and workloads). The only combination that is outside the
// fault model is corruption with a weak fsync policy.
func (c *Config) tolerates(kind string) bool {
	return kind != kindCorruption || !c.weakFsync()
}

// weakFsync reports whether the nodes acknowledge writes before they are durable.
func (c *Config) weakFsync() bool { return c.uses(featureEverySec) || c.uses(featureNever) }
