//go:build integration || long

package embedded

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// manyKeyRequests has a request for each command that can block, or can have any number of keys. A word in <> is
// repeated for each key, with commas for spaces. $k is the key, $n the number of keys, and $a the tag of a
// partition. $s is a key that holds a string, and $k does not exist. The empty requests have their reasons.
var manyKeyRequests = map[string]string{
	"mget exists touch vega|version watch":   "<$s>",
	"pfcount sinter sunion sdiff del unlink": "<$k>",
	"sintercard sunioncard sdiffcard":        "$n <$k>",
	"zunion zinter zdiff zintercard":         "$n <$k>",
	"json.mget":                              "<$k> .",
	"mset msetnx":                            "<$k-w,1>",
	"msetex":                                 "$n <$k-w,1>",
	"json.mset":                              "<$k-j,.,1>",
	"bitop":                                  "OR $ato <$k>",
	"pfmerge sinterstore sunionstore sdiffstore": "$ato <$k>",
	"zunionstore zinterstore zdiffstore":         "$ato $n <$k>",
	"lmpop":                                      "$n <$k> LEFT",
	"zmpop":                                      "$n <$k> MIN",
	"blpop brpop bzpopmin bzpopmax":              "<$k> 0.01",
	"blmpop":                                     "0.01 $n <$k> LEFT",
	"bzmpop":                                     "0.01 $n <$k> MIN",
	"blmove":                                     "$afrom $ato LEFT LEFT 0.01",
	"blmovem":                                    "$afrom $ato LEFT LEFT 0.01",
	"brpoplpush":                                 "$afrom $ato 0.01",
	"xread":                                      "BLOCK 10 STREAMS <$k> <0>",
	"xreadgroup":                                 "GROUP g c BLOCK 10 STREAMS <$astream> <>>",
	"eval eval_ro":                               "for\t_,k\tin\tipairs(KEYS)do\tredis.call('EXISTS',k)end $n <$s>",
	"vega|exec vega|commit":                      "$n <$k,0> 2 GET $aown",
	"evalsha evalsha_ro fcall fcall_ro vega|as": "", // run like EVAL
	"sort sort_ro georadius georadiusbymember":  "", // name at most two keys
	"migrate":                 "", // is a script's job that needs another server
	"ssubscribe sunsubscribe": "", // have channels, which they add one at a time
}

// manyKeyRequest is one of manyKeyRequests, with the name of its command.
type manyKeyRequest struct {
	spec *command.Spec
	text string
}

// requestsWithManyKeys fails the test if the table of commands has one that manyKeyRequests lacks.
func requestsWithManyKeys(t *testing.T) (all []manyKeyRequest) {
	texts := map[string]string{}
	for names, text := range manyKeyRequests {
		for name := range strings.FieldsSeq(names) {
			texts[name] = text
		}
	}
	table := types.Table()
	for id := range table.MaxID() + 1 {
		spec := table.ByID(uint16(id))
		switch text, listed := texts[spec.FullName()]; {
		case text != "":
			all = append(all, manyKeyRequest{spec, strings.ReplaceAll(spec.FullName(), "|", " ") + " " + text})
		case !listed && (spec.Wait != nil || spec.LastKey < 0 || spec.FindKeys != nil):
			t.Errorf("manyKeyRequests has no request for %s", spec.FullName())
		}
	}
	return all
}

// expandKeys returns a request with n keys in RESP, without its last line break. tagOf returns the hash tag of a key.
func expandKeys(text string, n int, tagOf func(i int) string) string {
	var args []string
	for word := range strings.SplitSeq(strings.NewReplacer("$a", tagOf(0), "$n", fmt.Sprint(n)).Replace(text), " ") {
		if word[0] != '<' {
			args = append(args, word)
			continue
		}
		for i := range n {
			each := strings.ReplaceAll(word[1:len(word)-1], "$k", fmt.Sprint(tagOf(i), "k", i))
			args = append(args, strings.Split(strings.ReplaceAll(each, "$s", fmt.Sprint(tagOf(i), "s", i)), ",")...)
		}
	}
	var out strings.Builder
	fmt.Fprintf(&out, "*%d", len(args))
	for _, arg := range args {
		fmt.Fprintf(&out, "\r\n$%d\r\n%s", len(arg), arg)
	}
	return out.String()
}

// lockedTogether is set to the number of keys with waitTag that a blocking command has looked at under one lock,
// if they are too many.
var (
	lockedTogether atomic.Int64
	_              = hookWaits()
)

func hookWaits() (hooked map[*command.Wait]bool) {
	table := types.Table()
	hooked = map[*command.Wait]bool{}
	for id := range table.MaxID() + 1 {
		spec := table.ByID(uint16(id))
		if spec.Wait == nil || hooked[spec.Wait] {
			continue
		}
		hooked[spec.Wait] = true
		ready := spec.Wait.Ready
		spec.Wait.Ready = func(c *command.Call, again bool) command.Found {
			n := 0
			for _, arg := range c.Args {
				if bytes.HasPrefix(arg, []byte(waitTag)) {
					n++
				}
			}
			if n > command.KeysPerLock {
				lockedTogether.Store(int64(n))
			}
			return ready(c, again)
		}
	}
	return hooked
}

const waitTag = "{many}"

func TestManyKeys_OfABlockingCommandAreLockedInGroups(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"many partitions", "own client port", "other client port", "router"} {
		bubble.Run(t, kind, func(t *testing.T) {
			c := dialRESP3(t, startPort(t, kind, waitTag), "XGROUP CREATE "+waitTag+"stream g 0 MKSTREAM")
			for _, r := range requestsWithManyKeys(t) {
				if r.spec.Wait == nil {
					continue
				}
				c.conn.Send(expandKeys(r.text, 3*command.KeysPerLock, func(int) string { return waitTag }))
				if reply := c.conn.Receive(); reply != "_\r\n" {
					t.Errorf("%s gets %.100q, want a timeout", r.text, reply)
				}
				if n := lockedTogether.Swap(0); n > 0 {
					t.Errorf("%s has locked %d keys together, want at most %d", r.text, n, command.KeysPerLock)
				}
			}
		})
	}
}

// If a read keeps its stripes, this test hangs, like TestSlowRequest_DelaysNoWriteToOtherKeys.
func TestManyKeys_MakeAReadSlowEvenIfItCountsNoWork(t *testing.T) {
	t.Parallel()
	a := "{" + keyInPartition("a", 1) + "}"
	b := "{" + keyInPartition("b", 7) + "}"
	for _, kind := range []string{"many partitions", "other client port"} {
		bubble.Run(t, kind, func(t *testing.T) {
			addr := startPort(t, kind, a)
			slow := dialRESP3(t, addr)
			other := dialRESP3(t, addr)
			for _, r := range requestsWithManyKeys(t) {
				if r.spec.Kind != command.KindRead {
					continue
				}
				key := newSlowKey(a)
				key.work = 0
				text := strings.NewReplacer("BLOCK 10 ", "",
					"<$k>", "<"+key.name+">", "<$s>", "<"+key.name+">").Replace(r.text)
				request := expandKeys(text, command.CheckpointSteps+1, func(int) string { return a })
				key.during(t, slow, request, otherWrites(other, a, b))
			}
		})
	}
}

// Writers pass while the keys are pinned. The read must see all of a write, or nothing.
func TestManyKeys_AreReadAtOneMoment(t *testing.T) {
	t.Parallel()
	const n = command.CheckpointSteps + 1
	node := vegadbtest.Start(t, func(c *vegadb.Config) { c.Partitions = 2 })
	db := inprocess.Open(t, client.Options{Addresses: []string{node.Addr()}})
	read := [][]byte{[]byte("MGET")}
	for i := range n {
		read = append(read, fmt.Append(nil, "k", i))
	}
	written := []int{1, n / 3, n / 2, n}
	var done atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer done.Store(true)
	writer.Go(func() {
		for round := 0; !done.Load(); round++ {
			set := []any{"MSET"}
			del := []any{"DEL"}
			for _, i := range written {
				set = append(set, read[i], round)
				del = append(del, read[i])
			}
			writes := [][]any{set, del, set, {"SWAPDB", 0, 1}}
			if round/100%2 == 0 { // a swap repeats the whole pass, which would hide the other cases
				writes = writes[:3]
			}
			write := writes[round%len(writes)]
			if _, err := db.Do(t.Context(), write[0].(string), write[1:]...); err != nil {
				t.Error(err)
			}
		}
	})
	c := dialRESP3(t, node.Addr())
	mget := expandKeys("MGET <$k>", n, func(int) string { return "" })
	rounds := 20
	if suite.Long {
		rounds = 200
	}
	for range rounds {
		values := strings.Fields(c.ask(mget))
		var seen []string
		for _, i := range written {
			seen = append(seen, values[i-1])
		}
		if len(slices.Compact(slices.Clone(seen))) != 1 {
			t.Fatalf("keys that are always written together have the values %q", seen)
		}
	}
}
