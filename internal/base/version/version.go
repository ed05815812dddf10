package version

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
)

// Release is the version that the source tree leads to. It is written nowhere else.
const Release = "0.4.0-dev"

// ErrDevelopmentFormat refuses a data directory, a backup or an archive whose format has a name from
// before the first release. Its version number has another meaning.
var ErrDevelopmentFormat = errors.New("written by a development build from before the first release, " +
	"whose formats this program does not read: " +
	"copy the data with 'vega-client dump' of that build and 'vega-client load' of this one")

// commit is set by the linker. It counts when the go command has recorded none, such as in a
// container without the repository or in a git worktree:
//
//	go build -ldflags "-X github.com/prakashpandey/vegadb/internal/base/version.commit=$(git rev-parse HEAD)"
var commit string

const module = "github.com/prakashpandey/vegadb"

// Build returns a name that no program built from other sources has:
//
//	0.1.0                                      a release, by go install
//	0.1.0-dev+2fe2daf6c01f                     a commit
//	0.1.0-dev+2fe2daf6c01f.modified.9b1c07e4   files differed from the commit
//	0.1.0-dev+build.9b1c07e4                   the commit is not known
//
// The last eight digits are a checksum of the executable. They are missing if it cannot be read.
func Build() string { return build() }

var build = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return nameOf(info, commit, executableSum)
})

func nameOf(info *debug.BuildInfo, linkedCommit string, sum func() string) string {
	name := cmp.Or(commitOf(info), short(linkedCommit))
	if name == "" && isRelease(info) {
		return Release
	}
	if name == "" || strings.HasSuffix(name, ".modified") {
		name = strings.TrimSuffix(cmp.Or(name, "build")+"."+sum(), ".")
	}
	return Release + "+" + name
}

// isRelease reports whether the go command has fetched the module with the tag of Release.
func isRelease(info *debug.BuildInfo) bool {
	return slices.ContainsFunc(append([]*debug.Module{&info.Main}, info.Deps...), func(m *debug.Module) bool {
		return m.Path == module && m.Version == "v"+Release && m.Replace == nil
	})
}

// executableSum returns a checksum of the running program; "" if it cannot be read. The first bytes are
// enough: the go command writes a hash of all the others there, the build ID.
func executableSum() string {
	path, err := os.Executable()
	if err != nil {
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()
	sum := crc32.NewIEEE()
	if _, err := io.CopyN(sum, file, 64<<10); err != nil {
		return ""
	}
	return fmt.Sprintf("%08x", sum.Sum32())
}

// pseudoVersion matches the version that the go command gives to an untagged commit of a module.
var pseudoVersion = regexp.MustCompile(`[.-]\d{14}-([0-9a-f]{12})$`)

// commitOf finds the commit in what the go command has recorded; "" if it has not.
func commitOf(info *debug.BuildInfo) string {
	if info.Main.Path != module { // a program that embeds a node: the recorded commit is its own
		for _, dep := range info.Deps {
			if dep.Path == module {
				return pseudoCommit(dep.Version)
			}
		}
		return ""
	}
	settings := map[string]string{}
	for _, s := range info.Settings {
		settings[s.Key] = s.Value
	}
	build := short(settings["vcs.revision"])
	if build == "" {
		return pseudoCommit(info.Main.Version)
	}
	if settings["vcs.modified"] == "true" {
		build += ".modified"
	}
	return build
}

func pseudoCommit(version string) string {
	if m := pseudoVersion.FindStringSubmatch(version); m != nil {
		return m[1]
	}
	return ""
}

func short(commit string) string { return commit[:min(12, len(commit))] }
