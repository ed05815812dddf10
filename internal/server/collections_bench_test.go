//go:build integration || long

package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// BenchmarkCollections sends pipelines of 100 commands, using the same workloads as the data type
// benchmarks in the bench directory. It reports CPU time, which is less affected by other processes
// than elapsed time is. Use -benchtime 10000x to run a million commands.
func BenchmarkCollections(b *testing.B) {
	// Each workload runs its fill template as setup, and then measures its request template. In
	// both, "#" stands for an integer below numbers.
	const value = " v-23456789abcdefghijklmnopqrstuv"
	fields := ""
	for i := range 10 {
		fields += fmt.Sprintf(" field%d value--%d", i, i)
	}
	for _, work := range []struct {
		name, fill, request string
		numbers             int
	}{
		{"RPUSH", "", "RPUSH big elt:#", 1_000_000},
		{"XADD", "", "XADD big * sensor sn:# temperature 21", 1_000_000},
		{"SET", "", "SET key:#" + value, 1_000_000},
		{"LPUSH", "", "LPUSH big elt:#", 1_000_000},
		{"HSET-create", "", "HSET hash:#" + fields, 100_000}, // run with -benchtime 1000x
		{"HSET-small", "HSET hash:#" + fields, "HSET hash:# field5 value--x", 100_000},
		{"HSET-new", "", "HSET big fld:#" + value, 1_000_000},
		{"HSET-old", "HSET big fld:#" + value, "HSET big fld:#" + value, 1_000_000},
		{"HSET-ten", "", "HSET big a# v b# v c# v d# v e# v f# v g# v h# v i# v j# v", 1_000_000},
		{"SADD", "", "SADD big mbr:#", 1_000_000},
		{"ZADD", "", "ZADD big 1# members:#", 1_000_000},
	} {
		b.Run(work.name, func(b *testing.B) {
			c := harness.New(b, harness.Options{}).Connect()
			for _, pipeline := range pipelinesOf(work.fill, work.numbers) {
				c.Session.Input(pipeline)
				c.Discard()
			}
			pipelines := pipelinesOf(work.request, work.numbers)
			user, system := metrics.CPUSeconds()
			for i := 0; b.Loop(); i++ {
				c.Session.Input(pipelines[i%len(pipelines)])
				c.Discard()
			}
			userAfter, systemAfter := metrics.CPUSeconds()
			b.ReportMetric((userAfter-user+systemAfter-system)*1e9/float64(b.N)/100, "cpu-ns/command")
		})
	}
}

// BenchmarkCheapRequests measures requests that Redis finishes quickly, although their values are
// large or their command could visit many keys.
func BenchmarkCheapRequests(b *testing.B) {
	large := strings.Repeat("U", 1<<20)
	var keys, visitors string
	for i := range 10 {
		keys += fmt.Sprintf(" key:%d 1", i)
	}
	for i := range 5000 {
		visitors += fmt.Sprint(" ", i)
	}
	counters := "PFADD {k}a" + visitors + ";PFADD {k}b x" + visitors
	bitmaps := "SET {k}a " + large + ";SET {k}b " + large
	for _, work := range []struct{ name, fill, requests string }{
		{"PFCOUNT", counters, "PFCOUNT {k}a"},
		{"PFMERGE", counters, "PFMERGE {k}c {k}a {k}b"},
		{"KEYS", "MSET" + keys, "KEYS key:7"},
		{"RANDOMKEY", "MSET" + keys, "RANDOMKEY"},
		{"BITOP-two", bitmaps, "BITOP ONE {k}c {k}a {k}b"},
		{"BITOP-three", bitmaps, "BITOP ONE {k}c {k}a {k}b {k}a"},
		{"RENAME", bitmaps, "RENAME {k}a {k}other;RENAME {k}other {k}a"},
		{"SADD-beside-large", "SADD tags " + large, "SADD tags a;SREM tags a"},
	} {
		b.Run(work.name, func(b *testing.B) {
			c := harness.New(b, harness.Options{}).Connect()
			for line := range strings.SplitSeq(work.fill, ";") {
				c.Exchange(string(resptest.Command(line)))
			}
			var pipeline []byte
			for line := range strings.SplitSeq(work.requests, ";") {
				pipeline = append(pipeline, resptest.Command(line)...)
			}
			b.ReportAllocs()
			for b.Loop() {
				c.Session.Input(pipeline)
				c.Discard()
			}
		})
	}
}

// pipelinesOf builds pipelines of 100 requests from a template. It generates one request for each
// integer below numbers, in a scattered order, by substituting the integer for every "#".
func pipelinesOf(request string, numbers int) (pipelines [][]byte) {
	if request == "" {
		return nil
	}
	pipelines = make([][]byte, numbers/100)
	for i := range numbers {
		// Multiplying by a large prime permutes the integers.
		number := fmt.Sprintf("%012d", uint64(i)*2_654_435_761%uint64(numbers))
		pipelines[i/100] = append(pipelines[i/100], resptest.Command(strings.ReplaceAll(request, "#", number))...)
	}
	return pipelines
}
