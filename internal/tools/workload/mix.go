package workload

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
)

// Kind identifies the type of a request.
type Kind uint8

// The request kinds. ReadModifyWrite reads a record and then writes it. Delete never appears in a
// mix, and is used only to remove the records at the end of a run.
const (
	Read Kind = iota
	Update
	Insert
	Scan
	ReadModifyWrite
	Delete
	numKinds
)

// String returns the name used for the kind in reports.
func (k Kind) String() string {
	return [numKinds]string{"read", "update", "insert", "scan", "read-modify-write", "delete"}[k]
}

// Mix defines the fraction of requests that are of each kind. The shares add up to 1.
type Mix struct {
	Name   string
	Shares [numKinds]float64
	// Distribution is the mix's default distribution, which Config.Distribution overrides.
	Distribution Distribution
}

// MaxScan is the maximum length of a scan in mix E. Scan lengths are uniformly distributed between
// 1 and MaxScan.
const MaxScan = 100

// ParseMix parses the name of a YCSB mix (a letter from a to f) or a list of shares such as
// "read=90,update=10".
func ParseMix(s string) (Mix, error) {
	for _, m := range []Mix{
		{"a", [numKinds]float64{Read: 0.5, Update: 0.5}, Zipfian},
		{"b", [numKinds]float64{Read: 0.95, Update: 0.05}, Zipfian},
		{"c", [numKinds]float64{Read: 1}, Zipfian},
		{"d", [numKinds]float64{Read: 0.95, Insert: 0.05}, Latest},
		{"e", [numKinds]float64{Scan: 0.95, Insert: 0.05}, Zipfian},
		{"f", [numKinds]float64{Read: 0.5, ReadModifyWrite: 0.5}, Zipfian},
	} {
		if strings.EqualFold(s, m.Name) {
			return m, nil
		}
	}
	return parseShares(s)
}

// parseShares parses a list such as "read=90,update=10", and normalizes the shares so that they add
// up to 1.
func parseShares(s string) (Mix, error) {
	m := Mix{Name: s, Distribution: Zipfian}
	sum := 0.0
	for _, part := range strings.Split(s, ",") {
		name, text, found := strings.Cut(strings.TrimSpace(part), "=")
		if !found {
			return m, fmt.Errorf("unknown workload %q: use a letter from a to f, or shares like read=90,update=10", s)
		}
		kind := numKinds
		// Try every kind before Delete, which is not allowed in a mix. kind stays numKinds if the
		// name is unknown.
		for k := range Delete {
			if k.String() == name {
				kind = k
			}
		}
		share, err := strconv.ParseFloat(text, 64)
		validShare := err == nil && share >= 0 && !math.IsInf(share, 0) // NaN fails the comparison
		if kind == numKinds || !validShare {
			return m, fmt.Errorf(
				"workload %q: %q must be KIND=SHARE, where KIND is read, update, insert, scan or "+
					"read-modify-write", s, part)
		}
		m.Shares[kind] += share
		sum += share
	}
	if sum <= 0 {
		return m, fmt.Errorf("workload %q: at least one share must be greater than zero", s)
	}
	for k := range m.Shares {
		m.Shares[k] /= sum
	}
	return m, nil
}

// draw chooses a random kind for the next request.
func (m *Mix) draw(rng *rand.Rand) (kind Kind) {
	u := rng.Float64()
	for k := range numKinds {
		// If rounding leaves a remainder, the last kind with a nonzero share is chosen.
		if u >= 0 && m.has(k) {
			kind = k
			u -= m.Shares[k]
		}
	}
	return kind
}

// has reports whether the mix contains requests of kind k.
func (m *Mix) has(k Kind) bool { return m.Shares[k] > 0 }
