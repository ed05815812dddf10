package main

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/learn/syllabus"
)

// hints contains the stub for each step, which is either a function body or a whole file.
//
//go:embed hints
var hints embed.FS

// step describes one exercise of the course: its Number, its Folder under learn, the File that the
// student edits, and the Function to write, which is "" if the exercise is the whole file.
//
// The repository contains the solutions. Beginning an exercise saves File as solution.txt and
// replaces the solution with a stub, and restoring the exercise reverses that.
type step syllabus.Step

var steps = allSteps()

func allSteps() (all []step) {
	for _, s := range syllabus.Steps {
		all = append(all, step(s))
	}
	return all
}

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:], os.Stdout); err != nil {
		log.Fatal(err)
	}
}

var errUsage = errors.New(`usage: go run ./learn/exercise STEP [solution | restore]
       go run ./learn/exercise handout DIR
       go run ./learn/exercise grade DIR [STEP...]`)

// run executes the subcommand in args. A handout is a copy of the repository for students. It
// contains only stubs, so there are no solutions to replace, print or restore in it.
func run(args []string, out io.Writer) error {
	if len(args) == 0 {
		return errUsage
	}
	if _, err := os.Stat(steps[0].path(".")); err != nil {
		return fmt.Errorf("run this command from the root directory of the repository: %w", err)
	}
	switch {
	case args[0] == "handout" && len(args) == 2:
		return makeHandout(args[1], out)
	case args[0] == "grade" && len(args) >= 2:
		return grade(args[1], args[2:], out)
	}
	s, err := findStep(args[0])
	if err != nil {
		return err
	}
	switch {
	case len(args) == 1 && isHandout():
		fmt.Fprintln(out, "This is a handout, so the stub is already in place.")
		s.printTask(out)
		return nil
	case isHandout():
		return errHandout
	case len(args) == 1:
		return s.begin(out)
	case len(args) == 2 && args[1] == "solution":
		return s.printSolution(out)
	case len(args) == 2 && args[1] == "restore":
		return s.restore(out)
	}
	return errUsage
}

func findStep(number string) (step, error) {
	for _, s := range steps {
		if strconv.Itoa(s.Number) == number {
			return s, nil
		}
	}
	return step{}, fmt.Errorf("no such exercise: choose a step from 1 to %d that has one\n%w",
		steps[len(steps)-1].Number, errUsage)
}

// path returns the path of a file in the step's directory.
func (s step) path(name string) string {
	return filepath.Join("learn", s.Folder, name)
}

// inProgress reports whether the step's solution has been replaced with a stub or with the
// student's code.
func (s step) inProgress() bool {
	_, err := os.Stat(s.path("solution.txt"))
	return err == nil
}

// begin replaces the solution with a stub. It saves the original file first, so that a failure
// cannot lose it.
func (s step) begin(out io.Writer) error {
	if s.inProgress() {
		return fmt.Errorf("step %d is already in progress, so nothing was changed.\n"+
			"To start over, first run: go run ./learn/exercise %[1]d restore", s.Number)
	}
	source, err := os.ReadFile(s.path(s.File))
	if err != nil {
		return err
	}
	stub, err := s.stub(source)
	if err != nil {
		return err
	}
	if err := createFile(s.path("solution.txt"), source); err != nil {
		return err
	}
	if err := os.WriteFile(s.path(s.File), stub, 0o644); err != nil {
		return err
	}
	s.printTask(out)
	fmt.Fprintf(out, "  solution: go run ./learn/exercise %d solution\n", s.Number)
	fmt.Fprintf(out, "  restore:  go run ./learn/exercise %d restore\n", s.Number)
	for _, earlier := range steps {
		if earlier.Number < s.Number && earlier.inProgress() {
			fmt.Fprintf(out, "Step %d still uses your version. Later steps may depend on it, so make sure "+
				"that its tests pass.\n",
				earlier.Number)
		}
	}
	return nil
}

// stub returns source, the content of the step's file, with the solution replaced by the step's
// hint.
func (s step) stub(source []byte) ([]byte, error) {
	hint, err := hints.ReadFile(fmt.Sprintf("hints/%d.txt", s.Number))
	// If the step names no function, the exercise is the whole file, and the hint replaces all of
	// it.
	if err != nil || s.Function == "" {
		return hint, err
	}
	solution, err := s.findSolution(source)
	if err != nil {
		return nil, err
	}
	return slices.Concat(source[:solution.body], []byte("{\n"), hint, []byte("}"), source[solution.end:]), nil
}

func (s step) printTask(out io.Writer) {
	fmt.Fprintf(out, "Write %s in %s.\n", cmp.Or(s.Function, "the functions"), s.path(s.File))
	fmt.Fprintf(out, "  test:     go test ./learn/%s/...\n", s.Folder)
}

func (s step) printSolution(out io.Writer) error {
	source, err := os.ReadFile(s.path("solution.txt"))
	// The step is not in progress, so its own file still contains the solution.
	if errors.Is(err, os.ErrNotExist) {
		source, err = os.ReadFile(s.path(s.File))
	}
	if err != nil {
		return err
	}
	solution, err := s.findSolution(source)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%s\n", source[solution.start:solution.end])
	return err
}

// restore restores the original file. It first saves the student's version under a new name,
// attempt-N.txt.
func (s step) restore(out io.Writer) error {
	original, err := os.ReadFile(s.path("solution.txt"))
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("step %d is not in progress, so there is nothing to restore", s.Number)
	}
	if err != nil {
		return err
	}
	attempt, err := os.ReadFile(s.path(s.File))
	// If the student deleted the file, there is nothing to save.
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	// Save the student's version under the first unused number, unless it is empty or identical to
	// the original.
	for n := 1; len(attempt) > 0 && !bytes.Equal(attempt, original); n++ {
		name := s.path(fmt.Sprintf("attempt-%d.txt", n))
		err := createFile(name, attempt)
		if err == nil {
			fmt.Fprintln(out, "Your version was saved as", name)
			break
		}
		if !errors.Is(err, os.ErrExist) {
			return err
		}
	}
	if err := os.WriteFile(s.path(s.File), original, 0o644); err != nil {
		return err
	}
	fmt.Fprintln(out, "Restored the original", s.path(s.File))
	return os.Remove(s.path("solution.txt"))
}

// span locates a function in its file. start is the offset of "func", body is the offset of the
// opening brace, and end is the offset just after the closing brace.
type span struct{ start, body, end int }

// findSolution locates the code that the student writes, which is either one function or the whole
// of source.
func (s step) findSolution(source []byte) (span, error) {
	if s.Function == "" {
		return span{end: len(bytes.TrimSpace(source))}, nil
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, s.path(s.File), source, 0)
	if err != nil {
		return span{}, err
	}
	offset := positions.File(file.Pos()).Offset
	for _, declaration := range file.Decls {
		if f, ok := declaration.(*ast.FuncDecl); ok && f.Name.Name == s.Function && f.Body != nil {
			return span{offset(f.Pos()), offset(f.Body.Pos()), offset(f.End())}, nil
		}
	}
	return span{}, fmt.Errorf("%s has no function %s", s.path(s.File), s.Function)
}

// createFile writes a new file. If the file already exists, it returns an error that matches
// os.ErrExist.
func createFile(name string, content []byte) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = file.Write(content)
	if err = errors.Join(err, file.Close()); err != nil {
		// Remove the partial copy, so that it can never be restored over the original.
		return errors.Join(err, os.Remove(name))
	}
	return nil
}
