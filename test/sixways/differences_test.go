//go:build integration || long

package sixways

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A difference is a mismatch between running a command as a plain command and running it in another
// way, such as inside MULTI or from Lua. It concerns one aspect of the outcome, such as the reply
// or the keyspace events. The test fails on any difference that no rule in this file explains.
type difference struct {
	way        way
	aspect     aspect
	args       []string
	plain, got outcome
	// invalidatedEarly contains the keys that this way has already invalidated but the plain way
	// has not. It is shared by the differences of one run.
	invalidatedEarly map[string]bool
}

// A rule describes a class of differences that the test accepts.
type rule struct {
	name     string
	explains func(d difference) bool
}

// redisRules lists the differences that also occur in Redis 8.8.
var redisRules = []rule{
	{"Lua has its own errors for unknown commands and wrong numbers of arguments", func(d difference) bool {
		return d.way == lua && d.aspect == reply && rejectedByServer.MatchString(d.plain[reply]) &&
			rejectedInLua.MatchString(d.got[reply])
	}},
	{"Lua has one kind of null, and its numbers are floating-point numbers", func(d difference) bool {
		return d.way == lua && d.aspect == reply && throughLua(d.plain[reply]) == d.got[reply]
	}},
}

// nativeRule covers client tracking, the only feature that VegaDB's native protocol does not
// support.
var nativeRule = rule{"native clients have no CLIENT TRACKING", func(d difference) bool {
	return d.way == native && d.aspect == trackedKeys
}}

// clusterRule covers a side effect of delivering the invalidation for a client's own write together
// with the reply: the key may be invalidated even if the write left it unchanged. Because a key is
// invalidated only once per read, its next real change then causes no invalidation.
var clusterRule = rule{"in a cluster, a write may invalidate a key that it names and leaves unchanged",
	func(d difference) bool {
		if d.way != proxy || d.aspect != trackedKeys {
			return false
		}
		want := keysIn(d.plain[trackedKeys])
		got := keysIn(d.got[trackedKeys])
		for _, key := range want {
			if !slices.Contains(got, key) && !d.invalidatedEarly[key] {
				return false
			}
			delete(d.invalidatedEarly, key)
		}
		for _, key := range got {
			if slices.Contains(want, key) {
				continue
			}
			if !slices.Contains(d.args[1:], key) {
				return false
			}
			d.invalidatedEarly[key] = true
		}
		return true
	}}

// idleTimeRule covers OBJECT IDLETIME, the only reply that does not follow the test's stopped
// clock. See docs/design/table.md.
var idleTimeRule = rule{"idle time follows the real clock, and a cluster needs a setting for it",
	func(d difference) bool {
		asks := strings.HasPrefix(strings.Join(d.args, " "), "OBJECT IDLETIME ")
		return asks && d.aspect == reply && idleReply.MatchString(d.plain[reply]) && idleReply.MatchString(d.got[reply])
	}}

func keysIn(list string) []string {
	if list == "" {
		return nil
	}
	return strings.Split(list, ", ")
}

// rules returns the rules that apply to the server under test.
func rules() []rule {
	if *redisServer != "" {
		return redisRules
	}
	return append(slices.Clone(redisRules), nativeRule, clusterRule, idleTimeRule)
}

// explain returns the name of the first rule that accepts a difference, or "".
func explain(d difference) string {
	for _, r := range rules() {
		if r.explains(d) {
			return r.name
		}
	}
	return ""
}

var (
	rejectedByServer = regexp.MustCompile(`^-ERR (unknown (sub)?command|wrong number of arguments)`)
	rejectedInLua    = regexp.MustCompile(`^-ERR (Unknown Redis command|Wrong number of args) call`)
	idleReply        = regexp.MustCompile(`^:\d|^-ERR .* idle-time on`)
	longInteger      = regexp.MustCompile(`(?m)^:-?\d{16,}`)
)

// throughLua returns reply as it would look after conversion to Lua and back: a null array becomes
// a null string, and integers of 16 or more digits are rounded to the nearest float64.
func throughLua(reply string) string {
	reply = strings.ReplaceAll(reply, "*-1\r\n", "$-1\r\n")
	return longInteger.ReplaceAllStringFunc(reply, func(text string) string {
		number, _ := strconv.ParseFloat(text[1:], 64)
		return ":" + strconv.FormatInt(int64(number), 10)
	})
}
