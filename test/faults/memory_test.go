//go:build linux && long

package faults

import (
	"bufio"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/internal/types"
)

// These tests check that no request can push a server's resident memory above the bound that its
// settings imply. That bound, called "the formula" below, is twice memory-limit, plus the heap that
// the other settings allow, plus an allowance for the program itself. The peak is
// read from the kernel's VmHWM counter for the server process.
//
// The requests come from memory_requests_test.go. fillKey stores element, a 500 KB string, under a
// key, and amplifyingRequests builds small requests that refer to it many times or pass huge
// counts.
//
// With -lasting the tests try more requests, including inside transactions and scripts. To do that,
// run "make test-cluster RUN=Memory_ TIME=1s".

// smallMemory holds the server flags that keep the formula's limit low.
var smallMemory = []string{
	"--memory-limit", "8MiB", "--buffer-limit", "16MiB", "--output-limit", "8MiB",
	"--max-value-bytes", "1MiB", "--log-queue-bytes", "2MiB", "--log-level", "error",
}

// A measuredServer is a server that runs with the smallMemory settings and whose peak resident
// memory is checked.
type measuredServer struct {
	single    bool // the node has no peers
	t         *testing.T
	node      *clustertest.Node
	addr      string // address that requests are sent to
	limit     int64  // resident bytes that the formula allows
	peak      int64
	lastError atomic.Pointer[error] // the last error reply
}

func startMeasured(t *testing.T, nodes int) *measuredServer {
	t.Parallel()
	flags := pflag.NewFlagSet("", pflag.PanicOnError)
	config.ServerTable().AddFlags(flags)
	flags.Parse(smallMemory)
	settings, _, err := config.ServerTable().Resolve(flags, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	c := clustertest.Start(t,
		clustertest.Options{Nodes: nodes, Standalone: nodes == 1, Fsync: "never", Args: smallMemory})
	// The allowance includes garbage that is collected late when the CPU is busy.
	const codeBytes = 80 << 20
	limit := 2*settings.MemoryLimit + settings.HeapBytes() + codeBytes
	m := &measuredServer{t: t, node: c.Node(1), limit: limit, single: nodes == 1}
	m.addr = m.node.Addr
	m.lastError.Store(new(error))
	t.Cleanup(func() {
		t.Logf("peak resident memory was %d MiB; the formula allows %d MiB",
			m.peak>>20, m.limit>>20)
	})
	return m
}

var peakLine = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// check fails the test if the server's peak resident memory has exceeded the formula.
func (m *measuredServer) check(what string) {
	m.t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.node.Pid()))
	found := peakLine.FindSubmatch(status)
	if found == nil {
		m.t.Fatalf("%.200s: the server has exited: %v\n%s", what, err, m.node.Log(30))
	}
	peak, _ := strconv.ParseInt(string(found[1]), 10, 64)
	m.peak = max(m.peak, peak<<10)
	if peak<<10 <= m.limit {
		return
	}
	m.t.Errorf("%.100s: peak resident memory = %d MiB, want at most %d MiB", what, peak>>10, m.limit>>20)
	// Restart to reset the peak, so that this failure is not blamed on later requests too.
	if err := m.node.Restart(waitCtx(m.t)); err != nil {
		m.t.Fatal(err)
	}
}

// send opens a connection and sends requests. The server may close it at any time.
func (m *measuredServer) send(requests ...[]string) *resptest.Client {
	conn, err := net.Dial("tcp", m.addr)
	if err != nil {
		m.t.Error(err)
		conn, _ = net.Pipe()
	}
	c := resptest.New(m.t, conn)
	out := bufio.NewWriter(c)
	for _, words := range requests {
		if _, err := out.WriteString(resptest.Command(words)); err != nil {
			break
		}
	}
	out.Flush()
	return c
}

// run executes requests on a new connection, and returns how many replies were not errors.
func (m *measuredServer) run(requests ...[]string) (succeeded int) {
	conn := m.send(append(slices.Clone(requests), []string{"QUIT"})...)
	defer conn.Close()
	for replies := resp.NewReplyReader(conn); ; {
		switch err := replies.Skip(); {
		case err == nil:
			succeeded++
		case errors.Is(err, os.ErrDeadlineExceeded):
			m.t.Errorf("%.200q: timed out waiting for a reply", requests[len(requests)-1])
			return 0
		case !errors.As(err, new(resp.ServerError)):
			return max(succeeded-1, 0) // do not count the reply to QUIT
		default:
			m.lastError.Store(&err)
		}
	}
}

// disruptiveCommands lists the commands that would stop the test or change its conditions.
var disruptiveCommands = []string{"shutdown", "client|pause", "wait", "waitaof", "acl|setuser", "migrate"}

func allCommands() (all []*command.Spec) {
	for _, spec := range types.Table().All() {
		all = append(append(all, spec), spec.Subs...)
	}
	return slices.DeleteFunc(all, func(s *command.Spec) bool {
		return slices.Contains(disruptiveCommands, s.FullName())
	})
}

// The test sends generated requests for every command (see memory_requests_test.go) and checks the
// peak memory after each one. Invalid requests prove little, so it also checks that enough of them
// succeeded.
func TestMemory_StaysBelowTheFormulaForEveryCommand(t *testing.T) {
	m := startMeasured(t, 1)
	long := *lasting > 0
	everyKey := slices.Compact(slices.Sorted(maps.Values(keyOfGroup)))
	tried := 0
	valid := 0
	validByGroup := map[string]int{}
	for _, spec := range allCommands() {
		keys := everyKey
		if key := keyOfGroup[spec.Group]; key != "" {
			keys = []string{key}
		} else if spec.Kind == command.KindServer || (!long && spec.Group == "scripting") {
			keys = []string{"{m}string"}
		} else if !long {
			keys = []string{"{m}string", "{m}list"}
		}
		for _, key := range keys {
			filled := false
			for _, words := range amplifyingRequests(spec, key, long) {
				// Send the request alone and, with -lasting, also in a transaction and in a script.
				ways := [][][]string{{words}}
				if long {
					ways = append(ways, [][]string{{"MULTI"}, words, words, words, {"EXEC"}},
						[][]string{append([]string{"EVAL", "return redis.call(unpack(ARGV))", "0"}, words...)})
				}
				for i, requests := range ways {
					if !filled {
						m.run(fillKey(key)...)
					}
					succeeded := m.run(requests...)
					// A successful write may have changed the key, which must then be filled again.
					filled = succeeded == 0 || spec.Flags&command.FlagWrite == 0
					if i == 0 {
						tried++
						valid += min(succeeded, 1)
						validByGroup[spec.Group] += min(succeeded, 1)
					}
					m.check(fmt.Sprint(requests))
				}
			}
		}
	}
	// These subcommands need a much longer argument list to produce a large reply.
	for _, sub := range []string{"INFO", "DOCS"} {
		m.run(append([]string{"COMMAND", sub}, slices.Repeat([]string{"acl"}, 80_000)...))
		m.check("COMMAND " + sub)
	}
	t.Logf("%d of %d requests succeeded", valid, tried)
	if valid < tried/3 {
		t.Errorf("%d of %d generated requests were valid, want at least a third", valid, tried)
	}
	for group := range keyOfGroup {
		if validByGroup[group] < 3 {
			t.Errorf("%d requests in group %s were valid, want at least 3", validByGroup[group], group)
		}
	}
}

func TestMemory_StaysBelowTheFormulaForEveryScriptFunction(t *testing.T) {
	m := startMeasured(t, 1)
	conn := m.send([]string{"EVAL", listFunctions, "0"})
	defer conn.Close()
	names := resptest.Strings(conn.Receive())
	if len(names) < 100 {
		t.Fatalf("script functions = %q, want at least 100", names)
	}
	for _, name := range names {
		for _, arguments := range scriptArguments {
			m.run([]string{"EVAL", callFunction(name, arguments, *lasting > 0), "0"})
			m.check(fmt.Sprintf("%s(%s)", name, arguments))
		}
	}
}

func TestMemory_StaysBelowTheFormulaWithManyClients(t *testing.T) {
	t.Parallel()
	t.Run("single node", func(t *testing.T) { checkManyClients(t, startMeasured(t, 1)) })
	// Few writes are executed, so the part of the formula that is specific to clusters stays
	// unused.
	t.Run("cluster", func(t *testing.T) { checkManyClients(t, startMeasured(t, 3)) })
}

var fewClients = regexp.MustCompile(`connected_clients:\d\r`)

// checkManyClients applies one kind of memory-intensive load at a time from many connections that
// never read their replies. The server must stay within the formula and keep serving another
// client's small requests.
func checkManyClients(t *testing.T, m *measuredServer) {
	clients := 60
	if *lasting > 0 {
		clients = 200 // buffer-limit allows 682
	}
	m.run(fillKey("{m}string")...)
	get := []string{"GET", "{m}string"}
	// Create keys with very long names, so that the replies to SCAN are large.
	key := element[:60_000]
	for i := range 60 {
		m.run([]string{"SET", key + strconv.Itoa(i), ""})
	}
	// Even a single key can be too large to hold for all clients concurrently.
	for i := range 3 {
		if m.run([]string{"SELECT", "1"}, []string{"SET", element + strconv.Itoa(i), ""}) != 2 {
			t.Fatal(*m.lastError.Load())
		}
	}
	onLongest := func(words ...string) [][]string { return [][]string{{"SELECT", "1"}, words, words} }
	repeatCommand := func(n int, words ...string) [][]string { return slices.Repeat([][]string{words}, n) }
	repeatWord := func(n int, word string) []string { return slices.Repeat([]string{word}, n) }
	const script = "local t = {} for i = 1, 40 do t[i] = ('x'):rep(1e5) end return t"
	// Each entry lists the requests that every connection sends.
	loads := map[string][][]string{
		"unread replies":         repeatCommand(40, get...),
		"long scans":             repeatCommand(2, "SCAN", "0", "COUNT", "5000"),
		"short scans":            repeatCommand(2, "SCAN", "0", "COUNT", "1000"),
		"random keys":            repeatCommand(2, "RANDOMKEY"),
		"short scans, long keys": onLongest("SCAN", "0"),
		"long scans, long keys":  onLongest("SCAN", "0", "COUNT", "5000"),
		"random long keys":       onLongest("RANDOMKEY"),
		"open transactions":      append(repeatCommand(1, "MULTI"), repeatCommand(3, "SET", "k", element)...),
		"watched keys":           repeatCommand(20, "WATCH", key),
		"blocked commands": repeatCommand(1,
			slices.Concat([]string{"BLPOP"}, repeatWord(20, key), []string{"0"})...),
		"many arguments": repeatCommand(1,
			slices.Concat([]string{"BLPOP"}, repeatWord(30_000, ""), []string{"0"})...),
		"subscriptions": repeatCommand(1, append([]string{"SUBSCRIBE"}, key+"1", key+"2", key+"3")...),
		"scripts":       repeatCommand(1, "EVAL", script, "0"),
		"compilations":  repeatCommand(1, "SCRIPT", "LOAD", strings.Repeat("f(function() end)", 200)+"("),
	}
	small := [][]string{{"SET", "small", "1"}}
	// In a cluster, a script that queues behind all the others can exceed request-timeout.
	if m.single {
		small = append(small, []string{"EVAL", "return 1", "0"})
	}
	for _, name := range slices.Sorted(maps.Keys(loads)) {
		conns := make([]net.Conn, clients)
		var sending sync.WaitGroup
		// Pause the server briefly, so that it reads many requests in one batch, as on a busy machine.
		if err := m.node.Pause(); err != nil {
			t.Fatal(err)
		}
		sending.Go(func() {
			time.Sleep(200 * time.Millisecond)
			if err := m.node.Resume(); err != nil {
				t.Error(err)
			}
		})
		for i := range conns {
			sending.Go(func() { conns[i] = m.send(loads[name]...) })
		}
		sending.Wait()
		// Each request gives the server another iteration in which to process the load.
		for range 3 {
			if m.run(small...) != len(small) {
				t.Errorf("%s: another client's small requests failed: %v", name, *m.lastError.Load())
			}
		}
		for _, conn := range conns {
			conn.Close()
		}
		// Requests can outlast their connections, and must not be blamed on the next load.
		suite.Eventually(t, "the connections are closed", func() bool {
			info := m.send([]string{"INFO", "clients"})
			defer info.Close()
			reply, _ := info.TryReceive()
			return fewClients.MatchString(reply)
		})
		m.check(name)
	}
}
