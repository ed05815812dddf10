package config

import (
	"slices"
	"strings"
)

// riskySettings turn durability or protection off. They are suggested only for a single wrong
// letter, because people follow a hint without reading more.
var riskySettings = []string{"in-memory", "allow-no-auth", "protected-mode", "debug-endpoints"}

// redisSettings are settings of Redis that are no second name of a row, with the setting that has
// their job here. Empty: there is none.
var redisSettings = map[string]string{
	"appendonly": "fsync", "save": "snapshot-log-bytes", "bind": "addr", "port": "addr",
	"replicaof": "join", "slaveof": "join",
	"tls-cert-file": "tls-cert", "tls-key-file": "tls-key", "tls-ca-cert-file": "tls-client-ca",
	"client-output-buffer-limit": "output-limit", "memory": "memory-limit",
	"masterauth": "", "no-appendfsync-on-rewrite": "", "logfile": "",
}

// Suggestion returns ` (did you mean "x"?)` with the most similar name, or an empty string if no name is
// similar.
func Suggestion(written string, names []string) string {
	return didYouMean(closest(written, names))
}

func didYouMean(name string) string {
	if name == "" {
		return ""
	}
	return ` (did you mean "` + name + `"?)`
}

// suggestion is Suggestion for the settings of the table. It also knows their names in Redis:
// maxmemory means memory-limit. spell returns a name as the user must write it, and other are
// further names in that form.
func (t *Table[T]) suggestion(written string, spell func(name string) string, other ...string) string {
	var names []string
	meant := map[string]string{}
	add := func(name, setting string) {
		names = append(names, name)
		meant[name] = setting
	}
	for _, name := range other {
		add(name, name)
	}
	for _, s := range t.Rows {
		own := spell(s.Name)
		if !slices.Contains(riskySettings, s.Name) || (len(written) <= maxTyped && typos(written, own) <= 1) {
			add(own, own)
		}
	}
	for _, s := range t.Rows {
		if s.Redis != "" {
			add(spell(s.Redis), spell(s.Name))
		}
	}
	for name, setting := range redisSettings {
		if fold(written) == fold(spell(name)) {
			return didYouMean(meant[spell(setting)])
		}
	}
	return didYouMean(meant[closest(written, names)])
}

func asWritten(name string) string { return name }

// maxTyped is the length in bytes above which input is not a typing error. distance takes time
// proportional to the square of the length.
const maxTyped = 64

// closest returns the most similar name, or "".
func closest(written string, names []string) string {
	if len(written) > maxTyped {
		return ""
	}
	best := ""
	bestDistance := len(written)/3 + 2
	for _, name := range names {
		if d := typos(written, name); d < bestDistance {
			best = name
			bestDistance = d
		}
	}
	return best
}

func typos(written, name string) int { return distance(fold(written), fold(name)) }

func fold(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }

// distance is the Damerau–Levenshtein distance: the number of bytes to insert, remove, change, or swap
// with the next byte.
func distance(a, b string) int {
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
		prev, row = row, prev // the oldest row is reused
	}
	return prev[len(b)]
}
