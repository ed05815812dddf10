package mutants

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Dir is the directory that contains the patches, relative to the module root.
const Dir = "sim/mutants/patches"

// Mutant is a known bug, in the form of a patch, together with the test that must detect it.
type Mutant struct {
	Name      string   // the patch's file name, without the .patch extension
	Text      string   // the contents of the patch file
	Test      string   // the name of a test that fails when the patch is applied
	Package   string   // the test's package, such as ./internal/node
	Tag       string   // the build tag that the test requires, if any
	Simulator []string // simulator flags that find the bug, or nil if none are known

	root  string
	hunks []hunk
}

// header matches the part of a patch that precedes the diff. It captures the build tag, the test,
// the package and the simulator flags.
var header = regexp.MustCompile(`^(?:.+\n)+\nTest: go test (?:-tags (\w+) )?-run (\w+) (\./\S+)\n(?:Simulator: (.+)\n)?\n`)

// Load reads all mutants from the module whose root directory is root, and returns them sorted by
// name.
func Load(root string) (all []*Mutant, err error) {
	files, err := os.ReadDir(filepath.Join(root, Dir))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(root, Dir, file.Name()))
		if err != nil {
			return nil, err
		}
		m := &Mutant{Name: strings.TrimSuffix(file.Name(), ".patch"), Text: string(text), root: root}
		if err := m.parse(); err != nil {
			return nil, fmt.Errorf("%s/%s: %w", Dir, file.Name(), err)
		}
		all = append(all, m)
	}
	return all, nil
}

func (m *Mutant) parse() (err error) {
	fields := header.FindStringSubmatch(m.Text)
	if fields == nil {
		return errors.New("malformed header; see sim/mutants/doc.go for the format")
	}
	m.Tag = fields[1]
	m.Test = fields[2]
	m.Package = fields[3]
	if fields[4] != "" {
		m.Simulator = strings.Fields(fields[4])
	}
	m.hunks, err = parseDiff(strings.TrimPrefix(m.Text, fields[0]))
	return err
}

// Apply applies the patch in memory, without writing any files. It returns the new contents of each
// changed file, keyed by its path relative to the module root. It returns an error unless every
// hunk matches exactly once.
func (m *Mutant) Apply() (map[string]string, error) {
	files := map[string]string{}
	for _, h := range m.hunks {
		if files[h.file] == "" {
			text, err := os.ReadFile(filepath.Join(m.root, h.file))
			if err != nil {
				return nil, err
			}
			files[h.file] = string(text)
		}
		// The leading newline ensures that the hunk matches only at the start of a line.
		if n := strings.Count(files[h.file], "\n"+h.before); n != 1 {
			return nil, fmt.Errorf("%s contains these lines %d times, but must contain them exactly once:\n%s",
				h.file, n, h.before)
		}
		files[h.file] = strings.Replace(files[h.file], "\n"+h.before, "\n"+h.after, 1)
	}
	return files, nil
}
