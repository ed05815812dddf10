package config

import (
	"slices"
	"strings"
)

// This file produces the "did you mean" hints in errors about unknown settings, flags and
// environment variables.

// riskySettings lists the settings that turn off durability or a security protection. People tend
// to follow a suggestion without looking it up, so these are suggested only if the input is a
// single typo away.
var riskySettings = []string{"in-memory", "allow-no-auth", "protected-mode", "debug-endpoints"}

// redisSettings maps Redis settings that are not aliases of a VegaDB setting to the closest
// equivalent. An empty value means that there is no equivalent, so nothing is suggested.
var redisSettings = map[string]string{
	"appendonly": "fsync", "bind": "addr", "port": "addr",
	"replicaof": "join", "slaveof": "join",
	"tls-cert-file": "tls-cert", "tls-key-file": "tls-key", "tls-ca-cert-file": "tls-client-ca",
	"client-output-buffer-limit": "output-limit", "memory": "memory-limit",
	"masterauth": "", "no-appendfsync-on-rewrite": "", "logfile": "",
}

// Suggestion returns ` (did you mean "x"?)`, where x is the element of names most similar to input.
// It returns "" if none is similar enough.
func Suggestion(input string, names []string) string {
	return didYouMean(closest(input, names))
}

func didYouMean(name string) string {
	if name == "" {
		return ""
	}
	return ` (did you mean "` + name + `"?)`
}

// suggestion is like Suggestion, using the table's settings as candidates. It also recognizes Redis
// names, so that "maxmemory" suggests "memory-limit". The spell function converts a setting's name
// to the form that the user must write, such as an environment variable. Any other candidates must
// already be in that form.
func (t *Table[T]) suggestion(input string, spell func(name string) string, other ...string) string {
	var names []string
	// suggestionFor maps each candidate to the name to suggest, which differs for a Redis alias.
	suggestionFor := map[string]string{}
	add := func(name, setting string) {
		names = append(names, name)
		suggestionFor[name] = setting
	}
	for _, name := range other {
		add(name, name)
	}
	for _, s := range t.Rows {
		spelled := spell(s.Name)
		if !slices.Contains(riskySettings, s.Name) || (len(input) <= maxTypoInput && typos(input, spelled) <= 1) {
			add(spelled, spelled)
		}
	}
	for _, s := range t.Rows {
		if s.Redis != "" {
			add(spell(s.Redis), spell(s.Name))
		}
	}
	// An exact match with a known Redis setting takes precedence over similarity.
	for name, setting := range redisSettings {
		if fold(input) == fold(spell(name)) {
			return didYouMean(suggestionFor[spell(setting)])
		}
	}
	return didYouMean(suggestionFor[closest(input, names)])
}

// asWritten is the spell function for flags and file keys, which use a setting's name unchanged.
func asWritten(name string) string { return name }

// maxTypoInput is the length in bytes of the longest input that is treated as a possible typo. It
// bounds the cost of distance, which is quadratic.
const maxTypoInput = 64

// closest returns the name most similar to input, or "" if none is similar enough. It tolerates
// roughly one typo for every three bytes of input.
func closest(input string, names []string) string {
	if len(input) > maxTypoInput {
		return ""
	}
	best := ""
	// A candidate must be strictly closer than this, so even the shortest input may have one typo.
	bestDistance := len(input)/3 + 2
	for _, name := range names {
		if d := typos(input, name); d < bestDistance {
			best = name
			bestDistance = d
		}
	}
	return best
}

// typos returns the edit distance between input and name, ignoring case and treating "_" as "-".
func typos(input, name string) int { return distance(fold(input), fold(name)) }

func fold(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }

// distance returns the Damerau–Levenshtein distance between a and b: the number of insertions,
// deletions, substitutions and transpositions of adjacent bytes needed to turn one into the other.
func distance(a, b string) int {
	// row[j] is the distance between a[:i] and b[:j]. prev and prev2 are the rows for i-1 and i-2,
	// and the latter is needed for transpositions.
	prev2 := make([]int, len(b)+1)
	prev := make([]int, len(b)+1)
	row := make([]int, len(b)+1)
	for j := range prev {
		prev[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			row[j] = min(row[j-1]+1, prev[j]+1, prev[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], prev2[j-2]+1)
			}
		}
		prev2, prev = prev, prev2
		prev, row = row, prev // reuse the oldest row
	}
	return prev[len(b)]
}
