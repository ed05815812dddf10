package version

import (
	"runtime/debug"
	"testing"
)

// Each case holds the build information that the go command records for one way of building, and
// the 12-digit commit that commitOf must extract from it, or "" if none is recorded.
func TestCommit_IsFoundHoweverTheProgramWasBuilt(t *testing.T) {
	const hash = "0123456789abcdef0123456789abcdef01234567"
	mainModule := debug.Module{Path: module, Version: "(devel)"}
	for name, test := range map[string]struct {
		info debug.BuildInfo
		want string
	}{
		"from a repository": {debug.BuildInfo{Main: mainModule,
			Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: hash}}}, "0123456789ab"},
		"with local changes": {
			debug.BuildInfo{
				Main: mainModule, Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: hash},
					{Key: "vcs.modified", Value: "true"}},
			},
			"0123456789ab.modified",
		},
		"by go install of a commit":  {debug.BuildInfo{Main: debug.Module{Path: module, Version: "v0.0.0-20261218171013-fedcba987654"}}, "fedcba987654"},
		"by go install of a release": {debug.BuildInfo{Main: debug.Module{Path: module, Version: "v0.1.0"}}, ""},
		"embedded in another program": {
			debug.BuildInfo{
				// The VCS revision belongs to the host program, so the commit must come from the
				// pseudo-version of the dependency.
				Main: debug.Module{Path: "example.com/shop"}, Settings: []debug.BuildSetting{{Key: "vcs.revision", Value: hash}},
				Deps: []*debug.Module{{Path: module, Version: "v0.1.1-0.20261218171013-fedcba987654"}},
			},
			"fedcba987654",
		},
		"without a repository": {debug.BuildInfo{Main: mainModule}, ""},
	} {
		if got := commitOf(&test.info); got != test.want {
			t.Errorf("%s: commitOf() = %q, want %q", name, got, test.want)
		}
	}
}

// A build's name includes the executable's checksum, stubbed here as "SUM", only if the commit is
// unknown or has local changes. In the table, linked is the commit set by the linker and want is
// the suffix expected after Release.
func TestBuild_NamesTheExecutableUnlessTheSourcesAreKnown(t *testing.T) {
	const hash = "0123456789abcdef0123456789abcdef01234567"
	mainModule := debug.Module{Path: module, Version: "(devel)"}
	modified := []debug.BuildSetting{{Key: "vcs.revision", Value: hash}, {Key: "vcs.modified", Value: "true"}}
	for _, test := range []struct {
		info         debug.BuildInfo
		linked, want string
	}{
		{debug.BuildInfo{Main: mainModule}, "", "+build.SUM"},
		{debug.BuildInfo{Main: mainModule}, hash, "+0123456789ab"},
		// The commit recorded by the go command takes precedence over the linker's, so the local
		// changes are reported.
		{debug.BuildInfo{Main: mainModule, Settings: modified}, hash, "+0123456789ab.modified.SUM"},
		{debug.BuildInfo{Main: debug.Module{Path: module, Version: "v" + Release}}, "", ""},
	} {
		if got := buildName(&test.info, test.linked, func() string { return "SUM" }); got != Release+test.want {
			t.Errorf("buildName() = %s, want %s", got, Release+test.want)
		}
	}
	if sum := executableSum(); len(sum) != 8 {
		t.Errorf("executableSum() = %q, want 8 digits", sum)
	}
}
