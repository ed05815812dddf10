//go:build integration || long

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/format"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/sources"
)

// inCopy copies the learn directory to a temporary directory and makes that the working directory.
// It returns the root of the real repository.
func inCopy(t *testing.T) (root string) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "learn"), os.DirFS("..")); err != nil {
		t.Fatal(err)
	}
	t.Chdir(dir)
	return root
}

// mustRun runs the exercise command and returns its output. The first argument is a step of the
// course. On its own, it replaces that step's solution with a stub for the student to fill in. A
// second argument of "solution" prints the solution, and "restore" puts it back.
func mustRun(t *testing.T, args ...string) string {
	t.Helper()
	var out strings.Builder
	if err := run(args, &out); err != nil {
		t.Fatalf("exercise %v: %v", args, err)
	}
	return out.String()
}

func read(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func write(t *testing.T, name string, content []byte) {
	t.Helper()
	if err := os.WriteFile(name, content, 0o644); err != nil {
		t.Fatal(err)
	}
}

// For every step, the stub must be formatted and must compile, and the step's tests must fail with
// useful advice rather than panic. Restoring the step must then reproduce the original file.
func TestExercise_StubsCompileAndFailWithAdvice(t *testing.T) {
	// advice holds, for each step, a phrase that its tests must print when they run against the
	// stub. Step 15 has no code to write.
	advice := map[int]string{
		1:  "take them as a big-endian length",
		2:  "has the status NotFound",
		3:  "Read a frame, decode it",
		4:  "If c.conn is nil, dial",
		5:  "Append the record, sync the log",
		6:  "Write the content to a temporary file",
		7:  "Begin at the first point",
		8:  "Pass the request to a node",
		9:  "to r.member.Propose",
		10: "An array starts with",
		11: "must start an election",
		12: "must send an Append",
		13: "must be on disk",
		14: "must send its state to exactly one other node",
		16: "at most MaxApplied applied entries",
		17: "peers must be all other members",
		18: "must execute Get and Append",
		19: "Read must return the committed value",
	}
	root := inCopy(t)
	// The course's sources are compiled by a subprocess. Track makes Go's test cache notice when
	// they change.
	if err := sources.Track(root, "-test", "./learn/..."); err != nil {
		t.Fatal(err)
	}
	for _, s := range steps {
		number := fmt.Sprint(s.Number)
		file := s.path(s.File)
		original := read(t, file)
		solution := mustRun(t, number, "solution")
		mustRun(t, number)
		stubbed := read(t, file)
		if formatted, err := format.Source(stubbed); err != nil || !bytes.Equal(formatted, stubbed) {
			t.Errorf("step %d: the stubbed file is not gofmt-formatted (error: %v)", s.Number, err)
		}

		// The overlay makes the compiler read the stubbed file without modifying the real tree.
		changed, _ := filepath.Abs(file)
		overlay, _ := json.Marshal(map[string]any{"Replace": map[string]string{filepath.Join(root, file): changed}})
		overlayFile := filepath.Join(t.TempDir(), "overlay.json")
		write(t, overlayFile, overlay)
		test := exec.Command("go", "test", "-overlay", overlayFile, "-timeout=1m", "./learn/"+s.Folder+"/...")
		test.Dir = root
		output, err := test.CombinedOutput()
		text := string(output)
		// The stub must fail a test, rather than panic or fail to build. Go starts compiler and vet
		// errors with "# " and the package path.
		if err == nil || !strings.Contains(text, advice[s.Number]) || strings.Contains(text, "panic") ||
			strings.Contains(text, "build failed") || strings.Contains(text, "# github.com") {
			t.Errorf("step %d: go test returned %v, want a failure with the advice %q; output:\n%s",
				s.Number, err, advice[s.Number], text)
		}

		// While the stub is in place, the solution must still be available from the saved copy.
		if got := mustRun(t, number, "solution"); got != solution || !bytes.Contains(original, []byte(got)) {
			t.Errorf("step %d: the solution subcommand printed the following, want the original solution:\n%s",
				s.Number, got)
		}
		mustRun(t, number, "restore")
		if !bytes.Equal(read(t, file), original) {
			t.Errorf("step %d: the file differs from the original after restore", s.Number)
		}
	}
}

func TestExercise_ListsEarlierStepsInProgress(t *testing.T) {
	inCopy(t)
	mustRun(t, "1")
	mustRun(t, "4")
	if got := mustRun(t, "3"); !strings.Contains(got, "Step 1 still uses your") || strings.Contains(got, "Step 4") {
		t.Errorf("exercise 3 printed the following, want a reminder about step 1 but not step 4:\n%s", got)
	}
}

func TestExercise_RestoresAFileThatWasDeleted(t *testing.T) {
	inCopy(t)
	file := steps[0].path(steps[0].File)
	original := read(t, file)
	mustRun(t, "1")
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	mustRun(t, "1", "restore")
	if !bytes.Equal(read(t, file), original) {
		t.Error("the file differs from the original after restore")
	}
}

func TestExercise_NeverDestroysAStudentsWork(t *testing.T) {
	inCopy(t)
	// This is step 3. Work on it twice, and check that restore saves each attempt in its own file.
	s := steps[2]
	file := s.path(s.File)
	original := read(t, file)
	var kept []string
	for _, work := range []string{"my first attempt, which does not even parse", string(original) + "// my second"} {
		mustRun(t, "3")
		write(t, file, []byte(work))
		// Starting the exercise again must not replace the student's work with the stub.
		err := run([]string{"3"}, io.Discard)
		if err == nil || !strings.Contains(err.Error(), "already in progress") || string(read(t, file)) != work {
			t.Fatalf(`starting the exercise twice returned %v, want an "already in progress" error and `+
				"an unchanged file", err)
		}
		_, name, _ := strings.Cut(mustRun(t, "3", "restore"), "Your version was saved as ")
		name, _, _ = strings.Cut(name, "\n")
		if string(read(t, name)) != work || !bytes.Equal(read(t, file), original) {
			t.Fatalf("after restore, want the student's work in %s and the original file back in place", name)
		}
		kept = append(kept, name)
	}
	if kept[0] == kept[1] {
		t.Errorf("both attempts were saved as %s, want different files", kept[0])
	}
	// Invalid commands must not touch the file: a restore with nothing in progress, no arguments,
	// steps that do not exist, and an unknown subcommand.
	for _, args := range [][]string{{"3", "restore"}, {}, {"0"}, {"99"}, {"3", "undo"}} {
		if err := run(args, io.Discard); err == nil || !bytes.Equal(read(t, file), original) {
			t.Errorf("exercise %v returned %v, want an error and an unchanged file", args, err)
		}
	}
}
