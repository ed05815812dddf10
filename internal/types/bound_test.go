package types_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/command/commandtest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/types"
)

// This file tests command.Applier.Bound, which lets a transaction skip its dry run. A bound that is
// too low would let a limit reject only a part of the transaction.

// workRequests parses the requests in testdata/work.txt. Text in angle brackets is repeated n
// times, with % replaced by a counter. The argument 20000 stands for n.
func workRequests(t *testing.T, x *commandtest.Executor, n int) (all [][][]byte) {
	text, err := os.ReadFile("testdata/work.txt")
	if err != nil {
		t.Fatal(err)
	}
	repeat := func(part string) string {
		var b strings.Builder
		for i := range n {
			b.WriteString(" " + strings.ReplaceAll(strings.Trim(part, " <>"), "%", fmt.Sprint(i+1)))
		}
		return b.String()
	}
	expanded := regexp.MustCompile(` <.*>`).ReplaceAllStringFunc(string(text), repeat)
	expanded = strings.ReplaceAll(expanded, " 20000 ", fmt.Sprint(" ", n, " "))
	for line := range strings.Lines(expanded) {
		names, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		if names == "" || names == "#" {
			continue
		}
		// A line may begin with several comma-separated command names that share its arguments.
		for name := range strings.SplitSeq(names, ",") {
			args := words(name + " " + rest)
			// In RESTORE key ttl payload:NAME, replace the last argument with a dump of the value
			// NAME.
			if _, key, ok := strings.Cut(rest, "payload:"); ok {
				args[3] = []byte(resptest.Words(x.Line("DUMP original:" + key)))
			}
			all = append(all, args)
		}
	}
	return all
}

// skewedValues fills x with the keys that testdata/work.txt uses, each under the prefix "original:".
// A few elements are far larger than all others together, so that a bound fails if it overlooks one.
func skewedValues(x *commandtest.Executor, r *rand.Rand) (keys []string) {
	do := func(format string, args ...any) { x.Run(words(fmt.Sprintf(format, args...))) }
	do(`JSON.SET json $ {"a":[{"n":1.5,"s":"text","b":true,"l":[1,2]}]}`)
	do("BF.RESERVE bloom 0.01 10")
	const n = 300
	large := []int{1 + r.IntN(8), 9 + r.IntN(60), n - r.IntN(8)}
	for i := 1; i <= n; i++ {
		padding := ""
		if slices.Contains(large, i) {
			padding = strings.Repeat("p", 100_000)
		}
		do("HSET hash %d 1%s", i, padding)
		do("HSETEX expired PX %d FIELDS 1 %d v%s", 1+i%2*5000, i, padding)
		do("RPUSH list same%s", padding)
		do("SADD set %d%s", i, padding)
		do("ZADD sorted %d.123456789012345e-100 %[1]d%s", i, padding)
		do("GEOADD places 13.%d 52 %[1]d", i)
		do("XADD stream %d f v%s", i, padding)
		do("PFADD sketch %d", i)
	}
	do("XGROUP CREATE stream g 0")
	do("XREADGROUP GROUP g alice STREAMS stream >")
	do("SETRANGE text 50000 x")
	do("SET number 1e4000")
	x.Advance(time.Second)
	keys = strings.Fields("json bloom hash expired list set sorted places stream sketch text number")
	for _, key := range keys {
		do("RENAME %s original:%[1]s", key)
	}
	return keys
}

// transactionEntry encodes requests as one log entry without limits, and omits the invalid ones.
func transactionEntry(x *commandtest.Executor, requests [][][]byte) []byte {
	entry := command.Begin(nil)
	count := 0
	for _, args := range requests {
		spec, err := x.Commands.Resolve(args)
		if err != nil || (spec.Check != nil && spec.Check(args) != nil) {
			continue
		}
		ops := [][][]byte{args}
		if spec.Kind == command.KindWrite && spec.Merge != command.MergeNone {
			ops = slices.Collect(slices.Chunk(args[spec.FirstKey:], spec.KeyStep))
		}
		for _, op := range ops {
			if spec.Kind == command.KindRead {
				entry = command.AppendCall(entry, op)
			} else if entry, err = spec.Encode(entry, op, x.Now); err != nil {
				continue
			}
			count++
		}
	}
	entry = command.AppendClock(entry)
	command.SetCount(entry, count+1)
	command.SetProto(entry, x.W.Proto)
	command.SetTimestamp(entry, x.Now)
	command.SetVersion(entry, clusterversion.Newest)
	return entry
}

// boundOf calls Applier.Bound with the locks that it needs.
func boundOf(x *commandtest.Executor, entry []byte) (bound command.Limits, ok bool) {
	x.Data.LockAll()
	defer x.Data.UnlockAll()
	return x.Applier.Bound(x.Data, entry)
}

// randomTransaction returns first, preceded by requests that tend to use the same key. It varies
// their numbers and keys, and sometimes repeats a request many times.
func randomTransaction(r *rand.Rand, all [][][]byte, first [][]byte, keys []string) (requests [][][]byte) {
	sharesKey := func(args [][]byte) bool {
		return slices.ContainsFunc(args, func(arg []byte) bool {
			return slices.Contains(keys, string(arg)) && slices.ContainsFunc(first, func(b []byte) bool { return bytes.Equal(arg, b) })
		})
	}
	picked := [][][]byte{first}
	for want, tries := 1+r.IntN(4), 0; len(picked) < want; tries++ {
		if args := all[r.IntN(len(all))]; tries > 100 || sharesKey(args) {
			picked = append(picked, args)
		}
	}
	for _, args := range slices.Backward(picked) {
		args = slices.Clone(args)
		for i, arg := range args {
			n, err := strconv.Atoi(string(arg))
			switch {
			case err == nil && (n > 10_000 || r.IntN(4) == 0):
				args[i] = strconv.AppendInt(nil, []int64{-1, 0, 1, 2, 5, 9, 70, 1000}[r.IntN(8)], 10)
			case (string(arg) == "new" || slices.Contains(keys, string(arg))) && r.IntN(10) == 0:
				args[i] = []byte(keys[r.IntN(len(keys))])
			}
		}
		requests = append(requests, slices.Repeat([][][]byte{args}, []int{1, 1, 2, 12}[r.IntN(4)])...)
	}
	return requests
}

func TestBound_DoesNotGrowWithTheCollection(t *testing.T) {
	x := commandtest.New(t, types.Table(), 2)
	for i := range 2000 {
		element := fmt.Sprint(i, strings.Repeat("v", 500))
		x.Line("RPUSH list " + element)
		x.Line("ZADD sorted 1 " + element)
		x.Line(fmt.Sprint("HSET hash ", i, " ", element))
		x.Line("XADD stream * f " + element)
	}
	for _, lines := range []string{
		"RPUSH list a b,LPOP list 2", "LMOVE list other LEFT RIGHT,BRPOP list 0", "LPOP list,LTRIM list 0 99",
		"ZADD sorted 1 a,ZPOPMIN sorted 2,ZREMRANGEBYSCORE sorted 0 1", "ZMPOP 1 sorted MAX COUNT 3",
		"HSET hash a b,HGETDEL hash FIELDS 2 1 2,HGET hash 3", "XADD stream * f v,XTRIM stream MAXLEN 5",
	} {
		var requests [][][]byte
		for line := range strings.SplitSeq(lines, ",") {
			requests = append(requests, words(line))
		}
		const most = 50_000 // each collection holds 1 MB
		bound, ok := boundOf(x, transactionEntry(x, requests))
		if !ok || max(bound.Reply, bound.Scratch, bound.Growth, bound.Work) > most {
			t.Errorf("Bound(%s) = %+v, %v; want no cost above %d", lines, bound, ok, most)
		}
	}
}
