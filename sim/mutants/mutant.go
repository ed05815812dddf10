package mutants

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// Folder contains the patches. The path is relative to the module's root.
const Folder = "sim/mutants/patches"

// Mutant is a known bug.
type Mutant struct {
	Name      string   // of its file, without .patch
	Text      string   // of its file
	Test      string   // the name of a test that fails with the bug
	Package   string   // of that test, such as ./internal/node
	Tag       string   // the build tag that the test needs, or ""
	Simulator []string // flags of the simulator; nil if no simulated cluster is known to find the bug

	root  string
	hunks []hunk
}

// header matches a patch up to its diff.
var header = regexp.MustCompile(`^(?:.+\n)+\nTest: go test (?:-tags (\w+) )?-run (\w+) (\./\S+)\n(?:Simulator: (.+)\n)?\n`)

// Load reads all mutants of the module in the folder root, in the order of their names.
func Load(root string) (all []*Mutant, err error) {
	files, err := os.ReadDir(filepath.Join(root, Folder))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(root, Folder, file.Name()))
		if err != nil {
			return nil, err
		}
		m := &Mutant{Name: strings.TrimSuffix(file.Name(), ".patch"), Text: string(text), root: root}
		if err := m.parse(); err != nil {
			return nil, fmt.Errorf("%s/%s: %w", Folder, file.Name(), err)
		}
		all = append(all, m)
	}
	return all, nil
}

func (m *Mutant) parse() (err error) {
	fields := header.FindStringSubmatch(m.Text)
	if fields == nil {
		return errors.New("the header is not as in sim/mutants/doc.go")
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

// Apply returns the new text of each file that the patch changes, by its path in the module. It writes nothing.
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
		// The line break makes the hunk match only at the beginning of a line.
		if n := strings.Count(files[h.file], "\n"+h.before); n != 1 {
			return nil, fmt.Errorf("%s has these lines %d times, and must have them once:\n%s", h.file, n, h.before)
		}
		files[h.file] = strings.Replace(files[h.file], "\n"+h.before, "\n"+h.after, 1)
	}
	return files, nil
}
