package world

import (
	"math/rand/v2"
	"strings"
)

// Kinds of faults.
const (
	kindPower       = "power"       // power cuts of one machine or all
	kindKill        = "kill"        // kill -9, and stops in order
	kindLinks       = "links"       // cut, slow and lossy links, resets
	kindDisk        = "disk"        // EIO
	kindFull        = "full"        // full disks
	kindStalls      = "stalls"      // slow disks, and disks that stop for a while
	kindPauses      = "pauses"      // machines that stand still
	kindClocks      = "clocks"      // clocks that drift and jump
	kindDamage      = "damage"      // flipped bits and misplaced sectors
	kindDescriptors = "descriptors" // too many open files
)

var kinds = []string{
	kindPower, kindKill, kindLinks, kindDisk, kindFull, kindStalls, kindPauses, kindClocks, kindDamage, kindDescriptors,
}

// drawKinds draws the kinds of faults. Each is in every second run, and one run in twenty has none.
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

// tolerates reports whether the cluster promises to survive a kind of faults with the run's features.
func (c *Config) tolerates(kind string) bool {
	return kind != kindDamage || !c.weakFsync()
}

// weakFsync reports whether the nodes acknowledge writes before they are durable.
func (c *Config) weakFsync() bool { return c.uses(featureEverySec) || c.uses(featureNever) }
