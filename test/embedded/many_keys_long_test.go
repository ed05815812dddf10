//go:build long && (linux || darwin)

package embedded

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// processTime is the CPU time of this process. Other programs on the machine hardly change it.
func processTime() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &now); err != nil {
		panic(err)
	}
	return time.Duration(now.Nano())
}

// manyKeyForms returns the ways to send a request, as lines with semicolons between them.
func manyKeyForms(r manyKeyRequest) []string {
	switch r.spec.Name {
	case "watch":
		return []string{r.text + ";MULTI;GET $aown;EXEC"}
	case "eval": // in a cluster, the script of a user who may write goes into the log like a write
		return []string{"AUTH reader any;" + r.text + ";AUTH default any"}
	case "exists": // the way of a read does not depend on its command
		return []string{
			r.text,
			"CLIENT TRACKING ON;" + r.text + ";CLIENT TRACKING OFF",
			"MULTI;" + r.text + ";" + r.text + ";EXEC",
			"MULTI;" + r.text + ";EVAL_RO return 0;EXEC",
		}
	}
	return []string{r.text}
}

// askFunc sends a request, and returns its reply in RESP3.
type askFunc func(request string) (reply string)

// dialPatient returns a connection without a timeout, because these requests take long on a busy machine.
func dialPatient(t *testing.T, addr string) askFunc {
	conn := dialRESP3(t, addr).conn.Conn
	conn.SetDeadline(time.Time{})
	replies := resp.NewReplyReader(conn)
	return func(request string) string {
		fmt.Fprint(conn, request, "\r\n")
		for {
			reply, err := replies.ReadRaw()
			if err != nil {
				return "-" + err.Error()
			}
			if reply[0] != '>' {
				return string(reply)
			}
		}
	}
}

// longestWait sends lines, and writes other keys until all are answered. It returns the CPU time that has passed
// during the longest write, and in all.
func longestWait(t *testing.T, slow, other askFunc, lines, writes []string) (longest, total time.Duration) {
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // its work would count as waiting
	answered := make(chan struct{})
	start := processTime()
	go func() {
		defer close(answered)
		for _, line := range lines {
			// In a cluster, a write of this size may be refused, or time out on a busy machine.
			reply := slow(line)
			tooLarge := strings.Contains(reply, "size of a log record") || strings.Contains(reply, "may or may not")
			if reply[0] == '-' && !tooLarge {
				t.Errorf("%.60q gets %.200s", line, reply)
			}
		}
	}()
	for i := 0; ; i++ {
		select {
		case <-answered:
			return longest, processTime() - start
		case <-time.After(time.Millisecond):
		}
		before := processTime()
		other(writes[i%len(writes)])
		longest = max(longest, processTime()-before)
	}
}

// This test is not parallel, because it uses the CPU time of the whole process. It has no router and no
// follower: their clients share one connection to the leader, on which a large request delays the others.
func TestManyKeys_DelayNoWriteToOtherKeys(t *testing.T) {
	const (
		keys, watchedKeys = 100_000, 1<<16 - 1
		mostWait          = 80 * time.Millisecond
		// A write delays its partition, so its time only has to be proportional to its keys.
		mostForWrite = keys * 100 * time.Microsecond
		samples      = 3 // noise only adds time, so the best one counts
	)
	a := "{" + keyInPartition("a", 1) + "}"
	b := "{" + keyInPartition("b", 7) + "}"
	writes := []string{
		"DEL " + a + "0 " + a + "1 " + a + "2 " + a + "3 " + a + "4 " + a + "5 " + a + "6 " + a + "7",
		`EVAL "return redis.call('SET', KEYS[1], 1)" 1 ` + a + "other",
		"MSET " + a + "other 1 " + b + "other 1",
	}
	for _, setup := range []struct {
		name, kind string
		tags       []string
	}{
		{"standalone", "many partitions", []string{a, b}},
		{"leader", "own client port", []string{a}},
		{"across partitions", "own client port", []string{a, b}},
	} {
		t.Run(setup.name, func(t *testing.T) {
			addr := startPort(t, setup.kind, a)
			tagOf := func(i int) string { return setup.tags[i%len(setup.tags)] }
			slow := dialPatient(t, addr)
			other := dialPatient(t, addr)
			slow("ACL SETUSER reader on nopass ~* +@read +eval")
			slow("XGROUP CREATE " + a + "stream g 0 MKSTREAM")
			for first := 0; first < keys; first += 500 {
				mset := "MSET"
				for i := first; i < first+500; i++ {
					mset += fmt.Sprint(" ", tagOf(i), "s", i, " ", strings.Repeat("v", 50))
				}
				if reply := slow(mset); reply != "+OK\r\n" {
					t.Fatalf("MSET gets %q, want OK", reply)
				}
			}
			for _, r := range requestsWithManyKeys(t) {
				n := keys
				if r.spec.Name == "watch" {
					n = watchedKeys
				}
				// The first attempt of XREADGROUP is a write, and in a cluster, so is the last attempt of a pop.
				onlyWaits := r.spec.Wait != nil && r.spec.Name != "xreadgroup" && setup.name == "standalone"
				isWrite := r.spec.Kind == command.KindWrite && !onlyWaits
				probes := writes
				if isWrite { // other writes would cause conflicts, and each further attempt would add its time
					probes = []string{"PING"}
				}
				for i, form := range manyKeyForms(r) {
					t.Run(fmt.Sprint(r.spec.Name, i), func(t *testing.T) {
						var lines []string
						for text := range strings.SplitSeq(form, ";") {
							lines = append(lines, expandKeys(text, n, tagOf))
						}
						wait, total := longestWait(t, slow, other, lines, probes)
						for try := 1; try < samples && !isWrite && wait > mostWait; try++ {
							wait, total = longestWait(t, slow, other, lines, probes)
						}
						t.Logf("%v in all, and a probe has waited for %v", total, wait)
						if isWrite && total > mostForWrite {
							t.Errorf("%s takes %v, want at most %v", form, total, mostForWrite)
						} else if !isWrite && wait > mostWait {
							t.Errorf("%s delays a write for %v, want at most %v", form, wait, mostWait)
						}
					})
				}
			}
		})
	}
}
