package sixways

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// difference is an aspect in which a way differs from the plain way, for one command.
type difference struct {
	way        way
	aspect     aspect
	args       []string
	plain, got outcome
	// early has the keys that this way has invalidated, and the plain way not yet.
	early map[string]bool
}

// rule describes differences that the test accepts.
type rule struct {
	name     string
	explains func(d difference) bool
}

// inRedis are the differences that Redis 8.8 has, too.
var inRedis = []rule{
	{"Lua has its own errors for unknown commands and wrong numbers of arguments", func(d difference) bool {
		return d.way == lua && d.aspect == reply && refusedByServer.MatchString(d.plain[reply]) &&
			refusedInLua.MatchString(d.got[reply])
	}},
	{"Lua has one kind of null, and its numbers are floating-point numbers", func(d difference) bool {
		return d.way == lua && d.aspect == reply && throughLua(d.plain[reply]) == d.got[reply]
	}},
}

// inNative is the one thing that the native protocol lacks.
var inNative = rule{"native clients have no CLIENT TRACKING", func(d difference) bool {
	return d.way == native && d.aspect == trackedKeys
}}

// inCluster is the price of delivering the invalidation for a client's own write together with the reply.
// A key is invalidated only once for each read, so its next real change then causes no invalidation.
var inCluster = rule{"in a cluster, a write may invalidate a key that it names and leaves unchanged", func(d difference) bool {
	if d.way != proxy || d.aspect != trackedKeys {
		return false
	}
	want := keysIn(d.plain[trackedKeys])
	got := keysIn(d.got[trackedKeys])
	for _, key := range want {
		if !slices.Contains(got, key) && !d.early[key] {
			return false
		}
		delete(d.early, key)
	}
	for _, key := range got {
		if slices.Contains(want, key) {
			continue
		}
		if !slices.Contains(d.args[1:], key) {
			return false
		}
		d.early[key] = true
	}
	return true
}}

// ofIdleTime is the only reply that the stopped clock does not decide: see decision 0140.
var ofIdleTime = rule{"idle time follows the real clock, and a cluster needs a setting for it", func(d difference) bool {
	asks := strings.HasPrefix(strings.Join(d.args, " "), "OBJECT IDLETIME ")
	return asks && d.aspect == reply && idleReply.MatchString(d.plain[reply]) && idleReply.MatchString(d.got[reply])
}}

func keysIn(list string) []string {
	if list == "" {
		return nil
	}
	return strings.Split(list, ", ")
}

func rules() []rule {
	if *redisServer != "" {
		return inRedis
	}
	return append(slices.Clone(inRedis), inNative, inCluster, ofIdleTime)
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
	refusedByServer = regexp.MustCompile(`^-ERR (unknown (sub)?command|wrong number of arguments)`)
	refusedInLua    = regexp.MustCompile(`^-ERR (Unknown Redis command|Wrong number of args) call`)
	idleReply       = regexp.MustCompile(`^:\d|^-ERR .* idle-time on`)
	longInteger     = regexp.MustCompile(`(?m)^:-?\d{16,}`)
)

// throughLua returns a reply after its conversion to Lua and back.
func throughLua(reply string) string {
	reply = strings.ReplaceAll(reply, "*-1\r\n", "$-1\r\n")
	return longInteger.ReplaceAllStringFunc(reply, func(text string) string {
		number, _ := strconv.ParseFloat(text[1:], 64)
		return ":" + strconv.FormatInt(int64(number), 10)
	})
}
