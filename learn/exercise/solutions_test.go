//go:build long

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A mistake is a set of edits that introduces a plausible student bug into a step's solution. The
// step's tests must then fail with a message that contains the text in the advice field.
type mistake struct {
	step, name string
	advice     string
	edits      []string // pairs of old and new text
}

var mistakes = []mistake{
	// Each row lists the step, the mistake's name, the expected advice and the edits. In this row,
	// the first pair of strings inserts the allocation above the length check, and the second pair
	// removes it from its original place.
	{"1", "allocates before the check", "Check the length before you allocate", []string{
		"	if length > MaxFrameBytes {", "	payload := make([]byte, length)\n	if length > MaxFrameBytes {",
		"	payload := make([]byte, length)\n	_, err", "	_, err"}},
	{"1", "treats every error as the end of the stream", "A timeout is not the end", []string{
		"if errors.Is(err, io.EOF) {", "if err != nil {"}},
	{"1", "reuses one buffer", "Allocate a new slice", []string{
		"make([]byte, length)", "shared[:length]", "// WriteFrame writes", "var shared [MaxFrameBytes]byte\n\n//"}},
	{"2", "returns the deleted value", "A Delete returns OK without a value", []string{
		"delete(t.values, request.Key)\n		return protocol.Reply{Status: protocol.OK}",
		"defer delete(t.values, request.Key)\n		return protocol.Reply{Status: protocol.OK, Value: t.values[request.Key]}"}},
	{"3", "sets no write deadline", "Writing needs the deadline too", []string{"SetDeadline", "SetReadDeadline"}},
	{"3", "ignores a write error", "return the error of WriteFrame", []string{
		"reply.Encode()); err != nil", "reply.Encode()); false"}},
	{"3", "treats a partial frame as a clean end", "Only io.EOF is a clean end", []string{
		"errors.Is(err, io.EOF)", "err == io.EOF || err == io.ErrUnexpectedEOF"}},
	{"3", "executes requests concurrently", "Finish each request before", []string{
		"reply = store.Do(request)\n		}",
		"go func() { protocol.WriteFrame(conn, store.Do(request).Encode()) }()\ncontinue\n}"}},
	{"4", "sends the request again", "must not be sent again", []string{
		"c.exchange(request)\n", `c.exchange(request)
		if err != nil {
			c.disconnect()
			c.conn, _ = net.DialTimeout("tcp", c.address, time.Minute)
			reply, err = c.exchange(request)
		}
		`}},
	{"4", "returns Unknown only after a timeout", "That is Unknown", []string{
		"return protocol.Failure(protocol.Unknown, err)", `if e, ok := err.(net.Error); !ok || !e.Timeout() {
			return protocol.Failure(protocol.Refused, err)
		}
		return protocol.Failure(protocol.Unknown, err)`}},
	{
		"4", "leaks the connection", "still open",
		[]string{"c.disconnect()\n		return", "c.conn = nil\n		return"},
	},
	{"4", "dials without a timeout", "Dial with c.timeout", []string{
		`DialTimeout("tcp", c.address, c.timeout)`, `Dial("tcp", c.address)`}},
	{"5", "always returns OK", "Return the reply of s.table.Do", []string{
		"back.\n	return s.table.Do(request)", "\ns.table.Do(request)\nreturn protocol.Reply{Status: protocol.OK}"}},
	{"5", "undoes the write after an error", "Undoing it after an error is too late", []string{
		"	if err := s.appendRecord(request); err != nil {", `reply := s.table.Do(request)
		undo := protocol.Request{Op: protocol.Delete, Key: request.Key}
		if err := s.appendRecord(request); err != nil {
			s.table.Do(undo)`,
		"return protocol.Failure(protocol.Unknown", "s.table.Do(undo)\nreturn protocol.Failure(protocol.Unknown",
		"back.\n	return s.table.Do(request)", "\nreturn reply"}},
	{"6", "syncs the current directory", "Sync the directory that contains path", []string{
		"filepath.Dir(path)", `filepath.Dir(".")`}},
	{"6", "leaks the file after an error", "Close it before each return", []string{
		"errors.Join(err, file.Close())", "err"}},
	{"7", "skips only the previous node", "Compare with every node", []string{
		"!slices.Contains(nodes, node)", "len(nodes) == 0 || nodes[len(nodes)-1] != node"}},
	{"7", "skips only the first node", "Compare with every node", []string{
		"!slices.Contains(nodes, node)", "len(nodes) == 0 || nodes[0] != node"}},
	{"8", "never returns to the first node", "After the last node comes the first", []string{
		"i = (i + 1) % len(route.nodes) {", "i = min(i+1, len(route.nodes)-1) {"}},
	{"8", "counts pauses instead of time", "until the clock shows", []string{
		"deadline := time.Now().Add(r.timeout)", "left := r.timeout",
		"time.Now().After(deadline)", "left <= 0", "time.Sleep(retryPause)",
		"time.Sleep(retryPause)\nleft -= retryPause"}},
	{"8", "retries a read forever", "stop after r.timeout", []string{
		"time.Now().After(deadline)", "(reply.Status == protocol.Refused && time.Now().After(deadline))"}},
	{"8", "sleeps before the first attempt", "Sleep only between two attempts", []string{
		"		time.Sleep(retryPause)\n", "", "		reply := route", "time.Sleep(retryPause)\nreply := route"}},
	{"9", "reads locally at the leader", "whether it still leads", []string{
		"	member Member\n", "	member Member\nleads func() bool\n",
		"	r.member = member\n",
		"r.member = member\nr.leads = func() bool { return member.(*raftgroup.Member).Leader() == config.Self }\n",
		"		var reply protocol.Reply\n",
		"if r.leads() {\nreturn r.table.Do(request)\n}\nvar reply protocol.Reply\n"}},
	{"9", "reads before the barrier", "not before", []string{
		"var reply protocol.Reply", "reply := r.table.Do(request)", "func() { reply = r.table.Do(request) }",
		"func() {}"}},
	{"9", "executes a write twice", "Do not repeat it", []string{
		"return result.(protocol.Reply)", "_ = result\nreturn r.table.Do(request)"}},
	{"10", "buffers an endless line", "a line that never ends", []string{"r.ReadSlice(", "r.ReadBytes("}},
	{"10", "reads a word with one Read", "one at a time", []string{"io.ReadFull(r, buffer)", "r.Read(buffer)"}},
	{"10", "accepts a negative length", "not negative", []string{" || length < 0", ""}},
	{"10", "copies a line break into an error", "would end the error early", []string{
		`"-" + oneLine(reply.Text)`, `"-" + reply.Text`}},
}

// This test applies each mistake to the reference solution and grades the result. Each mistake
// requires a separate compilation, so the test runs only with the "long" build tag.
func TestSteps_CatchPlausibleMistakes(t *testing.T) {
	t.Chdir("../..")
	for _, m := range mistakes {
		t.Run(m.step+" "+m.name, func(t *testing.T) {
			s, err := findStep(m.step)
			if err != nil {
				t.Fatal(err)
			}
			source := string(read(t, s.path(s.File)))
			for i := 0; i < len(m.edits); i += 2 {
				if !strings.Contains(source, m.edits[i]) {
					t.Fatalf("the solution no longer contains %q", m.edits[i])
				}
				source = strings.ReplaceAll(source, m.edits[i], m.edits[i+1])
			}
			student := submit(t, s, source)
			// Test only the package that contains the exercise, and skip the step's main package.
			s.Folder = filepath.Join(s.Folder, filepath.Dir(s.File))
			s.File = filepath.Base(s.File)
			if problem, err := s.grade(student); err != nil || !strings.Contains(problem, m.advice) {
				t.Errorf("grade returned the error %v, want a test failure with the advice %q; report:\n%s",
					err, m.advice, problem)
			}
		})
	}
}

// submit creates a student's directory in which the step's file contains source.
func submit(t *testing.T, s step, source string) (dir string) {
	dir = t.TempDir()
	file := filepath.Join(dir, s.path(s.File))
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, file, []byte(source))
	return dir
}

// This test inserts an endless loop, an endless recursion or a deadlock into each step's solution, and checks that the
// report names the likely cause, the file and the function.
func TestSteps_ShowWhereTheStudentsCodeHangs(t *testing.T) {
	t.Chdir("../..")
	type hang struct {
		step               int
		name, code, advice string
	}
	// Each row lists the step, a name, the code to insert, and a phrase that the report must
	// contain. The function in step 2 locks t.mu itself, so the inserted Lock deadlocks.
	hangs := []hang{
		{2, "deadlock", "t.mu.Lock()", "deadlock"},
		{4, "sleep", "for { time.Sleep(time.Second / 10) }", "loop that sleeps"},
		{9, "deadlock", "select {}", "deadlock"},
		{11, "memory", "for { e.Send(raft.Message{}) }", "endless loop"},
	}
	for _, s := range steps {
		// The defer prevents inlining. If an empty loop is inlined, it is reported at its caller's
		// line.
		hangs = append(hangs, hang{s.Number, "loop", "defer func() {}(); for {}", "endless loop"})
		hangs = append(hangs, hang{s.Number, "recursion", "var f func(); f = func() { f() }; f()", "endless recursion"})
	}
	// If the exercise is a whole file, this map selects the function in which to insert the hang.
	inWholeFile := map[int]string{10: "oneLine", 11: "campaign", 12: "advanceCommit", 13: "Ready", 14: "Count"}
	inWholeFile[16] = "Incoming"
	inWholeFile[17] = "Advance"
	inWholeFile[18] = "Result"
	inWholeFile[19] = "Outcome"
	for _, h := range hangs {
		t.Run(fmt.Sprint(h.step, " ", h.name), func(t *testing.T) {
			s, err := findStep(fmt.Sprint(h.step))
			if err != nil {
				t.Fatal(err)
			}
			if s.Function == "" {
				s.Function = inWholeFile[s.Number]
			}
			source := read(t, s.path(s.File))
			solution, err := s.findSolution(source)
			if err != nil {
				t.Fatal(err)
			}
			// Split the source just after the function's opening brace, so that the hang becomes
			// its first statement.
			head, rest := string(source[:solution.body+1]), string(source[solution.body+1:])
			problem, err := s.grade(submit(t, s, head+h.code+"\n"+rest))
			if err != nil {
				t.Fatal(err)
			}
			for _, want := range []string{"does not return", h.advice, s.File, "." + s.Function} {
				if !strings.Contains(problem, want) {
					t.Errorf("the report does not contain %q:\n%s", want, problem)
				}
			}
		})
	}
}
