// Command licenses collects the licenses of all libraries that are linked into VegaDB's binaries,
// and writes them to internal/base/licenses/LICENSES.txt. Run it from the module root after
// changing a dependency:
//
//	go run ./scripts/licenses
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// target is the path of the generated file, relative to the module root. The binaries embed this
// file.
const target = "internal/base/licenses/LICENSES.txt"

func main() {
	text, err := collect(".")
	if err == nil {
		err = os.WriteFile(target, []byte(text), 0o644)
	}
	if err != nil {
		log.Fatal("licenses: ", err)
	}
}

// systems lists the operating systems that VegaDB is released for. Each one has to be checked,
// because some libraries are linked on only one of them.
var systems = []string{"linux", "darwin", "windows"}

// licenseFile matches the names of license and notice files.
var licenseFile = regexp.MustCompile(`(?i)^(licen[sc]e|copying|notice|patents)([-._].*)?$`)

// notice is a license text and the libraries that use it.
type notice struct {
	text  string
	names []string // "module version", plus the subdirectory if the file is in one
}

// collect returns the contents of LICENSES.txt for the module in root.
func collect(root string) (string, error) {
	own, err := os.ReadFile(filepath.Join(root, "LICENSE"))
	if err != nil {
		return "", err
	}
	notices := []notice{{text: strings.TrimSpace(string(own)), names: []string{"VegaDB"}}}
	for _, system := range systems {
		packages, err := linked(root, system)
		if err != nil {
			return "", err
		}
		for _, p := range packages {
			notices, err = p.addNotices(notices)
			if err != nil {
				return "", err
			}
		}
	}
	return format(notices), nil
}

// format concatenates the notices. VegaDB's own license comes first, followed by the others sorted
// by library name.
func format(notices []notice) string {
	for i, n := range notices {
		slices.Sort(n.names)
		notices[i].names = slices.Compact(n.names)
	}
	slices.SortStableFunc(notices[1:], func(a, b notice) int { return strings.Compare(a.names[0], b.names[0]) })
	var b strings.Builder
	b.WriteString("This file contains VegaDB's license, followed by the licenses of the libraries that it uses.\n")
	rule := strings.Repeat("=", 80)
	for _, n := range notices {
		fmt.Fprintf(&b, "\n%s\n%s\n%s\n\n%s\n", rule, strings.Join(n.names, "\n"), rule, n.text)
	}
	return b.String()
}

// pkg is a Go package that belongs to a dependency.
type pkg struct {
	dir    string
	root   string // root directory of the dependency
	module string // "path version"
}

// linked returns the packages from other modules that are linked into the binaries for the given
// operating system. For standard library packages, the directory is reported as GOROOT.
func linked(root, system string) (packages []pkg, err error) {
	// For each package, this template prints the three fields of pkg, separated by tabs. It prints
	// nothing for VegaDB's own packages.
	const fields = "{{if .Standard}}{{.Root}}\t{{.Root}}\tThe Go standard library{{else if not " +
		".Module.Main}}{{.Dir}}\t{{.Module.Dir}}\t{{.Module.Path}} {{.Module.Version}}{{end}}"
	cmd := exec.Command("go", "list", "-deps", "-f", fields, "./cmd/server", "./cmd/client", "./cmd/router")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for line := range strings.Lines(string(out)) {
		if part := strings.Split(strings.TrimSpace(line), "\t"); len(part) == 3 {
			packages = append(packages, pkg{part[0], part[1], part[2]})
		}
	}
	return packages, nil
}

// addNotices adds the license and notice files found in the package's directory and its parents, up
// to the root of its module. It returns an error if there are no such files. Libraries with
// identical texts share one notice.
func (p pkg) addNotices(notices []notice) ([]notice, error) {
	found := false
	for dir := p.dir; strings.HasPrefix(dir, p.root); dir = filepath.Dir(dir) {
		name := p.module
		if dir != p.root {
			name += ", " + filepath.ToSlash(dir[len(p.root)+1:])
		}
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			// A source file such as license.go also matches the pattern, but is not a license.
			if !e.Type().IsRegular() || !licenseFile.MatchString(e.Name()) || filepath.Ext(e.Name()) == ".go" {
				continue
			}
			content, err := os.ReadFile(filepath.Join(dir, e.Name()))
			if err != nil {
				return nil, err
			}
			found = true
			text := strings.TrimSpace(strings.ReplaceAll(string(content), "\r\n", "\n"))
			if i := slices.IndexFunc(notices, func(n notice) bool { return n.text == text }); i >= 0 {
				notices[i].names = append(notices[i].names, name)
			} else {
				notices = append(notices, notice{text, []string{name}})
			}
		}
	}
	if !found {
		return nil, errors.New(p.module + " has no license file")
	}
	return notices, nil
}
