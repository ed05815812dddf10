package version

import (
	"cmp"
	"regexp"
	"runtime/debug"
	"strings"
)

// Release is the version that the source tree leads to.
const Release = "0.1.0-dev" + tag

// commit is set by the linker. It counts when the go command has recorded none, such as in a
// container without the repository or in a git worktree:
//
//	go build -ldflags "-X github.com/prakashpandey/vegadb/internal/base/version.commit=$(git rev-parse HEAD)"
var commit string

const module = "github.com/prakashpandey/vegadb"

// Build returns the release with the commit that the program was built from, such as
// "0.1.0-dev+2fe2daf6c01f". It ends in ".modified" when files differed from the commit. Without a
// known commit it is the release alone.
func Build() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		info = &debug.BuildInfo{}
	}
	build := cmp.Or(commitOf(info), short(commit))
	switch {
	case build == "":
		return Release
	case strings.Contains(Release, "+"):
		return Release + "." + build
	}
	return Release + "+" + build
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
