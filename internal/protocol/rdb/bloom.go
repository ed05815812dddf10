package rdb

import (
	"strconv"
	"strings"
)

// The defaults of Redis's module for new Bloom filters. Neither a snapshot nor the stream for
// replicas says whether a server has others. In VegaDB they are fixed.
const (
	BloomErrorRate = 0.01
	BloomCapacity  = 100
	BloomExpansion = 2
)

// IsBloomDefault reports whether a setting of that module, or an argument of its loadmodule line, has
// its default. known is false if the name is not that of a default above.
func IsBloomDefault(name, value string) (same, known bool) {
	ours, known := map[string]float64{
		"bf-error-rate": BloomErrorRate, "error_rate": BloomErrorRate,
		"bf-initial-size": BloomCapacity, "initial_size": BloomCapacity,
		"bf-expansion-factor": BloomExpansion,
	}[strings.ToLower(name)]
	theirs, _ := strconv.ParseFloat(value, 64) // 0 after an error
	return known && theirs == ours, known
}
