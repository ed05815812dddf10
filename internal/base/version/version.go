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

// Release is the version of the release that this source tree is or will become. This is the only
// place where it is defined.
const Release = "0.7.0-dev"

// ErrDevelopmentFormat is returned for a data directory, backup or archive whose format name
// predates the first release. The version numbers of those formats are not comparable with current
// ones.
var ErrDevelopmentFormat = errors.New("written by a development build that predates the first release, in " +
	"a format that this build cannot read: copy the data by running 'vega-client dump' from that build and " +
	"'vega-client load' from this one")

// commit can be set by the linker. It is used when the go command has not recorded a commit, for
// example in a git worktree or in a container without the repository:
//
//	go build -ldflags "-X github.com/prakashpandey/vegadb/internal/base/version.commit=$(git rev-parse HEAD)"
var commit string

const module = "github.com/prakashpandey/vegadb"

// Build returns a name that distinguishes this binary from any binary built from different sources:
//
//	0.1.0                                      a release, built by go install
//	0.1.0-dev+2fe2daf6c01f                     an unmodified commit
//	0.1.0-dev+2fe2daf6c01f.modified.9b1c07e4   a commit with local changes
//	0.1.0-dev+build.9b1c07e4                   an unknown commit
//
// The eight-digit suffix in the last two forms is a checksum of the executable. It is omitted if
// the executable cannot be read.
func Build() string { return build() }

var build = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	return buildName(info, commit, executableSum)
})

// buildName implements Build. linkedCommit is the commit set by the linker, if any. sum returns the
// executable's checksum, and is called only if the sources are modified or unknown.
func buildName(info *debug.BuildInfo, linkedCommit string, sum func() string) string {
	name := cmp.Or(commitOf(info), shortHash(linkedCommit))
	if name == "" && isRelease(info) {
		return Release
	}
	if name == "" || strings.HasSuffix(name, ".modified") {
		// The commit alone does not identify the sources, so add the checksum. TrimSuffix removes
		// the dot if the checksum is unavailable.
		name = strings.TrimSuffix(cmp.Or(name, "build")+"."+sum(), ".")
	}
	return Release + "+" + name
}

// isRelease reports whether the go command fetched this module at the tag that matches Release.
func isRelease(info *debug.BuildInfo) bool {
	return slices.ContainsFunc(append([]*debug.Module{&info.Main}, info.Deps...), func(m *debug.Module) bool {
		return m.Path == module && m.Version == "v"+Release && m.Replace == nil
	})
}

// executableSum returns a checksum of the running executable, or "" if it cannot be read.
// Checksumming the first 64 KiB is enough, because they contain the build ID, which is a hash of
// the rest of the file.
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

// pseudoVersion matches the pseudo-version that the go command assigns to an untagged commit.
var pseudoVersion = regexp.MustCompile(`[.-]\d{14}-([0-9a-f]{12})$`)

// commitOf returns the VegaDB commit recorded in the build information, or "" if there is none.
func commitOf(info *debug.BuildInfo) string {
	// VegaDB is embedded in another program, so the VCS settings describe that program's commit
	// instead.
	if info.Main.Path != module {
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
	build := shortHash(settings["vcs.revision"])
	if build == "" {
		return pseudoCommit(info.Main.Version)
	}
	if settings["vcs.modified"] == "true" {
		build += ".modified"
	}
	return build
}

// pseudoCommit returns the commit hash in a pseudo-version, or "" if version is not one.
func pseudoCommit(version string) string {
	if m := pseudoVersion.FindStringSubmatch(version); m != nil {
		return m[1]
	}
	return ""
}

// shortHash abbreviates a commit hash to 12 digits.
func shortHash(commit string) string { return commit[:min(12, len(commit))] }
