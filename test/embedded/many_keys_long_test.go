//go:build long && (linux || darwin)

package embedded

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
)

// This file checks that a request with 100,000 keys does not stall other clients. It sends such a
// request for every command that accepts many keys (see many_keys_test.go), while a second client
// measures how long its own writes wait.
//
// newManyKeys generates the key names, keys.request encodes a command's request for all of them,
// and commandsWithManyKeys lists the commands to test. A command.Spec describes one command, and
// its Wait field is set if the command can block. startPort(t, kind, key) starts the servers and
// returns an address. The kind "many partitions" is a single node with 12 partitions. The other
// kinds use three nodes: "own client port" is the node that leads the partition of key, and "other
// client port" is a node that has to forward requests to it.

const keysPerRequest = 100_000

// processTime returns the CPU time used by this process. Unlike wall-clock time, it is barely
// affected by other processes on the machine.
func processTime() time.Duration {
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_PROCESS_CPUTIME_ID, &now); err != nil {
		panic(err)
	}
	return time.Duration(now.Nano())
}

// manyKeyForms returns the different ways to send a command's large request. Each form is a
// sequence of encoded commands.
func manyKeyForms(spec *command.Spec, keys manyKeys) [][]string {
	request := keys.request(spec)
	line := resptest.Inline
	switch spec.Name {
	case "watch":
		return [][]string{{request, line("MULTI"), line("GET " + keys.tag + "own"), line("EXEC")}}
	case "eval":
		// Run the script as a read-only user, because a cluster logs it like a write if the user is
		// allowed to write.
		return [][]string{{line("AUTH reader any"), request, line("AUTH default any")}}
	case "exists":
		// All reads take the same path, so one command is enough to cover these forms.
		return [][]string{
			{request},
			{line("CLIENT TRACKING ON"), request, line("CLIENT TRACKING OFF")},
			{line("MULTI"), request, request, line("EXEC")},
			{line("MULTI"), request, line("EVAL_RO return 0"), line("EXEC")},
		}
	}
	return [][]string{{request}}
}

// dialSlow returns a client with a long timeout, because these requests can be slow on a busy
// machine.
func dialSlow(t *testing.T, addr string) *resptest.Client {
	c := dialRESP3(t, addr)
	c.Timeout = time.Hour
	return c
}

// longestWait sends lines on slow, and keeps sending writes on other until all the replies have
// arrived. It returns the CPU time that elapsed during the slowest write, and the total CPU time.
func longestWait(t *testing.T, slow, other *resptest.Client, lines, writes []string) (longest, total time.Duration) {
	runtime.GC()
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // GC work would count as waiting
	done := make(chan struct{})
	start := processTime()
	go func() {
		defer close(done)
		for _, line := range lines {
			// In a cluster, a write of this size may be rejected, or may time out on a busy
			// machine.
			slow.SendRaw(line)
			reply := slow.Receive()
			for reply[0] == '>' { // skip invalidation messages
				reply = slow.Receive()
			}
			tooLarge := strings.Contains(reply, "size of a log record") || strings.Contains(reply, "may or may not")
			if (reply[0] == '-' || resptest.Lost(reply)) && !tooLarge {
				t.Errorf("%.60q returned %.200s, want no error", line, reply)
			}
		}
	}()
	for i := 0; ; i++ {
		select {
		case <-done:
			return longest, processTime() - start
		case <-time.After(time.Millisecond):
		}
		before := processTime()
		other.Do(writes[i%len(writes)])
		longest = max(longest, processTime()-before)
	}
}

// This test cannot run in parallel with others, because it measures the CPU time of the whole
// process. It does not cover routers and followers, because their clients share one connection to
// the leader, where a large request does delay the others.
func TestManyKeys_DelayNoWriteToOtherKeys(t *testing.T) {
	// a and b are hash tags in two different partitions.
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
		maxWait    time.Duration
	}{
		// Each row gives a name, the kind of port (see startPort), the hash tags over which the keys
		// are spread, and the longest wait. In the last row, two CPUs are busy while a write waits, so
		// the same delay counts twice.
		{"standalone", "many partitions", []string{a, b}, 80 * time.Millisecond},
		{"leader", "own client port", []string{a}, 80 * time.Millisecond},
		{"across partitions", "own client port", []string{a, b}, 160 * time.Millisecond},
	} {
		t.Run(setup.name, func(t *testing.T) {
			addr := startPort(t, setup.kind, a)
			keys := newManyKeys(keysPerRequest, setup.tags...)
			slow := dialSlow(t, addr)
			other := dialSlow(t, addr)
			slow.Want("+OK", "ACL SETUSER reader on nopass ~* +@read +eval")
			keys.createGroup(slow)
			for chunk := range slices.Chunk(keys.strings, 500) {
				slow.Want("+OK", "MSET", withValues(chunk, "", strings.Repeat("v", 50)))
			}
			for _, spec := range commandsWithManyKeys(t) {
				// XREADGROUP counts as a write, because its first attempt is one.
				onlyWaits := spec.Wait != nil && spec.Name != "xreadgroup"
				isWrite := spec.Kind == command.KindWrite && !onlyWaits
				for i, form := range manyKeyForms(spec, keys) {
					t.Run(fmt.Sprint(spec.Name, i),
						func(t *testing.T) { checkDelay(t, slow, other, form, writes, isWrite, setup.maxWait) })
				}
			}
		})
	}
}

// checkDelay measures one form of a request. A read must not delay another client's writes. A write
// inevitably delays its partition, so its running time only has to be proportional to its number of
// keys.
func checkDelay(t *testing.T, slow, other *resptest.Client, form, writes []string, isWrite bool, maxWait time.Duration) {
	const (
		maxWriteTime = keysPerRequest * 100 * time.Microsecond
		samples      = 3 // noise only adds time, so use the best sample
	)
	if isWrite {
		// Send PING instead of writes, which would cause conflicts and add the time of further
		// attempts.
		if _, total := longestWait(t, slow, other, form, []string{"PING"}); total > maxWriteTime {
			t.Errorf("the request took %v, want at most %v", total, maxWriteTime)
		}
		return
	}
	for range samples {
		wait, total := longestWait(t, slow, other, form, writes)
		t.Logf("the request took %v, and a write waited for %v", total, wait)
		if wait <= maxWait {
			return
		}
	}
	t.Errorf("every attempt delayed a write by more than %v", maxWait)
}
