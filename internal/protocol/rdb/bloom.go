package rdb

import (
	"strconv"
	"strings"
)

// BloomType is the type name under which Redis's Bloom module stores filters.
const BloomType = "MBbloom--"

// These are the defaults that Redis's Bloom module uses for a filter that is created implicitly,
// for example by BF.ADD: the false positive rate, the initial number of items, and the factor by
// which a full filter grows. In VegaDB they are fixed. Neither a snapshot nor the replication
// stream reveals whether a Redis server is configured with different values, so the migration tools
// check its settings with IsBloomDefault.
const (
	BloomErrorRate = 0.01
	BloomCapacity  = 100
	BloomExpansion = 2
)

// IsBloomDefault reports whether a setting of the Bloom module, or an argument on its loadmodule
// line, has its default value. known is false if name does not refer to one of the defaults above.
func IsBloomDefault(name, value string) (isDefault, known bool) {
	// The names that start with "bf-" are Redis 8 settings. The others are the loadmodule arguments
	// of earlier releases.
	defaultValue, known := map[string]float64{
		"bf-error-rate": BloomErrorRate, "error_rate": BloomErrorRate,
		"bf-initial-size": BloomCapacity, "initial_size": BloomCapacity,
		"bf-expansion-factor": BloomExpansion,
	}[strings.ToLower(name)]
	parsed, _ := strconv.ParseFloat(value, 64) // 0 if value is not a number
	return known && parsed == defaultValue, known
}
