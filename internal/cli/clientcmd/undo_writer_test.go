//go:build integration || long

package clientcmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/tools/putback"
)

var undoSeeds = flag.Uint64("undo-seeds", 24, "number of seeds for each setup of the undo test with a writer")

// Each seed loses random keys, lets an application write some of them again, and then runs an undo
// while the application keeps writing. The report must agree with what the server holds.
func TestUndo_BesideAWriterReportsWhatTheServerHolds(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		withHistory(t, nodes, 2, func(r historyFixture) {
			conn := resptest.Dial(r.T, r.cluster.Addrs()[0])
			seeds := *undoSeeds
			if nodes > 1 {
				seeds /= 4
				r.flags = []string{"--addr", inprocess.StartRouter(r.T, r.cluster.Addrs()).Addr()}
			}
			for seed := range seeds {
				s := &incident{historyFixture: r, conn: conn, random: rand.New(rand.NewPCG(seed, uint64(nodes)))}
				s.happen()
				s.checkDryRun()
				s.checkUndo()
				if r.Failed() {
					r.Fatalf("seed %d with %d nodes failed, running %q", seed, nodes, s.args)
				}
			}
		})
	}
}

// The application recreates its counter after the check, just before undo writes the counter.
func TestUndo_StopsIfACounterIsRecreatedAfterTheCheck(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		r.do("set next-id 200", "hset order:2 user old", "flushall")
		application := resptest.Dial(r.T, r.cluster.Addrs()[0])
		var hasWritten atomic.Bool
		var out, errOut bytes.Buffer
		env := r.newEnv(&out, &errOut, append(r.flags, "undo", "--before", "last"))
		env.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := bubble.Dialer(r.T)(ctx, network, address)
			return hookedConn{conn, func(request []byte) {
				if bytes.Contains(request, []byte("next-id")) && !hasWritten.Swap(true) {
					application.Do("INCR", "next-id")
				}
			}}, err
		}
		got := result{Run(r.Context(), env), out.String(), errOut.String()}
		got.want(r.T, exitPartial, "~next-id  was 200, is now 1 (written during this undo)", "~so it stopped")
		r.want("get next-id\nexists order:2", "1\n0\n")
	})
}

// The connection breaks after the server has received the write, and cannot be reestablished.
func TestUndoAndRestore_ReportWritesWithAnUnknownOutcome(t *testing.T) {
	withHistory(t, 1, 1, func(r historyFixture) {
		saved := filepath.Join(r.TempDir(), "saved")
		r.do("set k precious", "backup "+saved)
		for _, args := range [][]string{{"undo", "--before", "last"}, {"restore", saved}} {
			r.do("flushall")
			var isDown atomic.Bool
			var errOut bytes.Buffer
			env := r.newEnv(io.Discard, &errOut, slices.Concat(r.flags, args))
			env.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if isDown.Load() {
					return nil, net.ErrClosed
				}
				conn, err := bubble.Dialer(r.T)(ctx, network, address)
				return breakingConn{conn, &isDown}, err
			}
			got := result{code: Run(r.Context(), env), err: errOut.String()}
			got.want(r.T, exitUnknown, "", "~; 1 more with an unknown outcome")
			r.want("get k", "precious\n")
		}
	})
}

// A breakingConn loses all replies once it has sent the word "precious".
type breakingConn struct {
	net.Conn
	isDown *atomic.Bool
}

func (c breakingConn) Write(p []byte) (int, error) {
	if bytes.Contains(p, []byte("precious")) {
		c.isDown.Store(true)
	}
	return c.Conn.Write(p)
}

func (c breakingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.isDown.Load() {
		return 0, io.EOF
	}
	return n, err
}

// A shopKey is a key of the application. The first letter of its name gives its type.
type shopKey struct {
	db   int
	name string
}

var shopNames = []string{
	"counter:1", "counter:2", "text:1", "text:\xff\x00", "expiring:1", "list:1", "list:2", "hash:1", "set:1",
}

// An incident is one seed of the test.
type incident struct {
	historyFixture
	conn   *resptest.Client
	random *rand.Rand
	writes int // makes each write unique

	args        []string // the undo command
	choice      string   // its flag for keys that were written again, if any
	keys        []shopKey
	old, before map[shopKey]string // the contents at the target time and when the undo starts
	lost        map[shopKey]bool
}

// read returns a key's contents and expiry, or "" if it does not exist.
func (s *incident) read(k shopKey) string {
	s.conn.Do("SELECT", k.db)
	return contentsOf(s.conn.Pipeline(readsOf(k)))
}

func readsOf(k shopKey) [][]string {
	name := strings.TrimPrefix(k.name, "old:")
	reads := map[byte][]string{
		'l': {"LRANGE", k.name, "0", "-1"}, 'h': {"HGETALL", k.name}, 's': {"SORT_RO", k.name},
	}
	read, ok := reads[name[0]]
	if !ok {
		read = []string{"GET", k.name}
	}
	return [][]string{{"PEXPIRETIME", k.name}, read}
}

func contentsOf(replies []string) string {
	if replies[0] == ":-2\r\n" {
		return ""
	}
	return replies[0] + replies[1]
}

func (s *incident) readAll() map[shopKey]string {
	all := map[shopKey]string{}
	for _, k := range s.keys {
		all[k] = s.read(k)
	}
	return all
}

// write changes a key as the application would, and returns its contents before and after.
func (s *incident) write(k shopKey) (before, after string) {
	s.writes++
	n := fmt.Sprint(s.writes)
	write := map[byte][]string{
		'c': {"INCRBY", k.name, n}, 't': {"SET", k.name, "v" + n}, 'e': {"SET", k.name, "v" + n, "EX", "9999"},
		'l': {"RPUSH", k.name, n}, 'h': {"HSET", k.name, "f", n}, 's': {"SADD", k.name, n},
	}[k.name[0]]
	s.conn.Do("SELECT", k.db)
	all := s.conn.Pipeline(slices.Concat([][]string{{"MULTI"}}, readsOf(k), [][]string{write}, readsOf(k),
		[][]string{{"EXEC"}}))
	replies := resptest.Elements(all[len(all)-1])
	return contentsOf(replies[:2]), contentsOf(replies[3:])
}

// happen creates the data, loses some of it, and lets the application write again.
func (s *incident) happen() {
	s.conn.Do("FLUSHALL")
	s.writes = 1000 // so that a counter is lower once it has been lost
	for _, db := range []int{0, 3} {
		for _, name := range shopNames {
			s.keys = append(s.keys, shopKey{db, name})
			if s.random.IntN(8) > 0 {
				s.write(shopKey{db, name})
			}
		}
	}
	s.writes = 0
	s.old = s.readAll()
	s.args = []string{"undo", "--to", s.tick()}
	s.lost = map[shopKey]bool{}
	isFlush := s.random.IntN(2) == 0
	if isFlush {
		s.conn.Do("FLUSHALL")
		s.args = []string{"undo", "--before", "last"}
	}
	writeShare := []float64{0, 0, 0.1, 0.3}[s.random.IntN(4)]
	for _, k := range s.keys {
		s.lost[k] = isFlush || s.random.IntN(3) == 0
		if s.lost[k] {
			s.conn.Do("SELECT", k.db)
			ways := [][]any{
				{"DEL", k.name}, {"UNLINK", k.name}, {"DELEX", k.name}, {"RENAME", k.name, "trash"},
				{"MOVE", k.name, k.db + 5},
			}
			s.conn.Do(ways[s.random.IntN(len(ways))]...)
		}
		if s.random.Float64() < writeShare {
			s.write(k)
		}
	}
	switch s.random.IntN(8) {
	case 0:
		s.args = append(s.args, "--prefix", "list:", "--prefix", "counter:")
		s.keys = slices.DeleteFunc(s.keys, func(k shopKey) bool { return k.name[0] != 'l' && k.name[0] != 'c' })
	case 1:
		s.keys = []shopKey{s.keys[s.random.IntN(len(s.keys))]}
		s.args = append(s.args, "--key", s.keys[0].name, "--database", fmt.Sprint(s.keys[0].db))
	}
	s.choice = []string{"", "", "", "--keep-new", "--save-old=old:", "--overwrite"}[s.random.IntN(6)]
	if s.choice != "" {
		s.args = append(s.args, s.choice)
	}
	s.before = s.readAll()
}

// checkDryRun compares the text and the exit code of a dry run with the model.
func (s *incident) checkDryRun() {
	got := s.run(s.T, append(s.args, "--dry-run")...)
	var missing, different, conflicts int
	for _, k := range s.keys {
		isListed := strings.Contains(got.out, "  "+keyLabel(k.name))
		switch {
		case s.old[k] == "" || s.old[k] == s.before[k]:
			continue
		case s.before[k] == "":
			missing++
		case s.lost[k]:
			conflicts++
			fallthrough
		default:
			different++
		}
		if !isListed {
			s.Errorf("the dry run does not name %v:\n%s", k, got.out)
		}
	}
	want := exitOK
	switch {
	case different == 0 || s.choice == "--overwrite":
	case s.choice == "" && (conflicts > 0 || missing == 0):
		want = exitCondition
	default:
		want = exitPartial
	}
	got.want(s.T, want, "~missing now: "+countOf(missing, "key"), "~")
	got.want(s.T, want, "~different now: "+countOf(different, "key"), "~")
	if conflicts > 0 && s.choice != "--overwrite" && len(s.keys) > 1 {
		got.want(s.T, want, "~RESTORED: "+countOf(conflicts, "key")+", lost and then written again", "~")
	}
	if !maps.Equal(s.readAll(), s.before) {
		s.Error("the dry run has changed keys")
	}
}

// hookedConn calls a function before each write.
type hookedConn struct {
	net.Conn
	hook func(p []byte)
}

func (c hookedConn) Write(p []byte) (int, error) {
	c.hook(p)
	return c.Conn.Write(p)
}

// A racingWrite is a write that the application made during the undo.
type racingWrite struct{ before, after string }

// undoBesideWriter runs the undo. Before some of its requests, the application writes keys, but
// never the same key twice.
func (s *incident) undoBesideWriter() (result, map[shopKey]racingWrite) {
	racing := map[shopKey]racingWrite{}
	turn := make(chan struct{}, 1) // a mutex would stop the fake clock
	share := []float64{0, 0.1, 0.7, 0.7}[s.random.IntN(4)]
	// The most interesting writes follow the undo's scan, after which its requests name the keys.
	isWriting := s.random.IntN(4) == 0
	var out, errOut bytes.Buffer
	env := s.newEnv(&out, &errOut, slices.Concat(s.flags, s.args, []string{"--json"}))
	env.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := bubble.Dialer(s.T)(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return hookedConn{conn, func(request []byte) {
			turn <- struct{}{}
			defer func() { <-turn }()
			isWriting = isWriting || bytes.Contains(request, []byte(":1"))
			for isWriting && s.random.Float64() < share {
				k := s.keys[s.random.IntN(len(s.keys))]
				if _, isDone := racing[k]; !isDone {
					before, after := s.write(k)
					racing[k] = racingWrite{before, after}
				}
			}
		}}, nil
	}
	code := Run(s.Context(), env)
	turn <- struct{}{}
	return result{code, out.String(), errOut.String()}, racing
}

type printedUndo struct {
	Outcome string
	Keys    putback.Counts
	Kept    []struct {
		Database     int
		Key          string
		KeyBase64    []byte `json:"key_base64"`
		Lower, Saved bool
		Reason       string
	}
}

// checkUndo compares the JSON and the exit code of the undo with the server's keys.
func (s *incident) checkUndo() {
	got, racing := s.undoBesideWriter()
	var report printedUndo
	if err := json.Unmarshal([]byte(got.out), &report); err != nil {
		s.Fatalf("%q printed %+v: %v", s.args, got, err)
	}
	outcome := map[int]string{exitOK: "complete", exitPartial: "partial", exitCondition: "rejected"}[got.code]
	if outcome != report.Outcome || (got.code == exitOK) != (len(report.Kept) == 0) {
		s.Errorf("exit code %d does not match the report %s", got.code, got.out)
	}
	after := s.readAll()
	kept := map[shopKey]bool{}
	hasLateCounter := false
	for _, listed := range report.Kept {
		k := shopKey{listed.Database, cmp.Or(listed.Key, string(listed.KeyBase64))}
		kept[k] = true
		wasRecreated := s.lost[k] && (racing[k].before == "" || s.before[k] != "")
		isCounter := k.name[0] == 'c'
		hasLateCounter = hasLateCounter || (isCounter && listed.Reason == "written_during_undo")
		if after[k] == s.old[k] || (isCounter && listed.Lower != wasRecreated) {
			s.Errorf("%+v is reported, but was %q and is %q", listed, s.old[k], after[k])
		}
		saves := s.choice == "--save-old=old:"
		if copied := s.read(shopKey{k.db, "old:" + k.name}); listed.Saved != saves || saves != (copied == s.old[k]) {
			s.Errorf("%+v has the copy %q, and was %q", listed, copied, s.old[k])
		}
	}
	stopped := s.choice == "" && hasLateCounter
	restored := 0
	for _, k := range s.keys {
		write, isRacing := racing[k]
		// The contents that the undo has left, apart from any later write by the application.
		left := after[k]
		if isRacing {
			left = write.before
		}
		if left != s.before[k] {
			restored++
		}
		mayStayLost := got.code == exitCondition || (stopped && k.name[0] != 'c')
		switch {
		case s.choice == "--overwrite":
			if s.old[k] != "" && after[k] != s.old[k] && !isRacing {
				s.Errorf("%v is %q after --overwrite, want %q", k, after[k], s.old[k])
			}
		case isRacing && after[k] != write.after, s.before[k] != "" && left != s.before[k]:
			s.Errorf("the undo replaced the application's write to %v with %q", k, after[k])
		case mayStayLost && left != s.before[k]:
			s.Errorf("the undo restored %v, although it should have stopped", k)
		case s.old[k] == "" || left == s.old[k] || kept[k] || (mayStayLost && left == ""):
		default:
			s.Errorf("%v was %q and is %q, but is not reported in %s", k, s.old[k], after[k], got.out)
		}
	}
	if s.choice != "--overwrite" && (report.Keys.Written != restored || report.Keys.Present != len(kept)) {
		s.Errorf("the undo restored %d keys and listed %d, but counted %+v", restored, len(kept), report.Keys)
	}
}
