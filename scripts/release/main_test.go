package main

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"runtime/debug"
	"strings"
	"testing"
	"time"
)

func TestRelease_NeedsItsTagAndACleanTree(t *testing.T) {
	for name, c := range map[string]struct {
		version, changed string
		tags             []string
		want             string // "" is allowed
	}{
		"all there":            {"0.2.0", "", []string{"latest", "v0.2.0"}, ""},
		"still in development": {"0.2.0-dev", "", []string{"v0.2.0-dev"}, "set Release"},
		"changed files":        {"0.2.0", " M README.md", []string{"v0.2.0"}, "files differ"},
		"another tag":          {"0.2.0", "", []string{"v0.1.9"}, "no tag v0.2.0"},
	} {
		err := mayRelease(c.version, c.changed, c.tags)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestNotes_AreTheVersionsPartOfTheChangelog(t *testing.T) {
	const changelog = "# Changelog\n\n## [Unreleased]\n\n- new\n\n## [0.2.0] - 2026-12-01\n\n- better\n\n## [0.1.0]\n\n- first\n"
	for version, want := range map[string]string{"0.2.0": "- better\n", "0.1.0": "- first\n"} {
		if got, err := notes(changelog, version, false); err != nil || got != want {
			t.Errorf("%s: %q, %v", version, got, err)
		}
	}
	if got, err := notes(changelog, "0.3.0-dev", true); err != nil || got != "- new\n" {
		t.Errorf("snapshot: %q, %v", got, err)
	}
	if _, err := notes(changelog, "0.3.0", false); err == nil {
		t.Error("a version that the changelog does not know has notes")
	}
}

func TestRelease_SameFilesMakeTheSameArchive(t *testing.T) {
	dir := t.TempDir()
	from := filepath.Join(dir, "program")
	for _, asZip := range []bool{false, true} {
		var archives [][]byte
		for _, changed := range []time.Time{time.Unix(1e9, 0), time.Unix(1.5e9, 0)} {
			if err := os.WriteFile(from, []byte("content"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chtimes(from, changed, changed); err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(dir, "vegadb_1.0.0")
			if err := writeArchive(path, asZip, time.Unix(1.7e9, 0), []file{{"vega-server", from, 0o755}}); err != nil {
				t.Fatal(err)
			}
			content, err := os.ReadFile(path + map[bool]string{false: ".tar.gz", true: ".zip"}[asZip])
			if err != nil {
				t.Fatal(err)
			}
			archives = append(archives, content)
		}
		if !bytes.Equal(archives[0], archives[1]) {
			t.Errorf("zip %v: the archives differ", asZip)
		}
		if name, mode, content := only(t, archives[0], asZip); name != "vegadb_1.0.0/vega-server" || mode != 0o755 || content != "content" {
			t.Errorf("zip %v: %s %o %q", asZip, name, mode, content)
		}
	}
}

// only returns the single file in an archive.
func only(t *testing.T, archive []byte, asZip bool) (name string, mode os.FileMode, content string) {
	t.Helper()
	var from io.Reader
	if asZip {
		r, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
		if err != nil || len(r.File) != 1 {
			t.Fatal(err, len(r.File))
		}
		name, mode = r.File[0].Name, r.File[0].Mode()
		if from, err = r.File[0].Open(); err != nil {
			t.Fatal(err)
		}
	} else {
		unzipped, err := gzip.NewReader(bytes.NewReader(archive))
		if err != nil {
			t.Fatal(err)
		}
		r := tar.NewReader(unzipped)
		header, err := r.Next()
		if err != nil {
			t.Fatal(err)
		}
		name, mode, from = header.Name, os.FileMode(header.Mode), r
	}
	all, err := io.ReadAll(from)
	if err != nil {
		t.Fatal(err)
	}
	return name, mode, string(all)
}

func TestRelease_ListOfLibrariesNamesModulesAndSums(t *testing.T) {
	info := &debug.BuildInfo{
		GoVersion: "go1.26.8", Path: "example.org/a/cmd/b", Main: debug.Module{Path: "example.org/a"},
		Deps: []*debug.Module{{Path: "example.org/lib/v2", Version: "v2.0.1", Sum: "h1:AQID"}},
	}
	b := billOf(info, "1.0.0+abc", time.Unix(0, 0))
	if got := b.Metadata.Component.PackageURL; got != "pkg:golang/example.org/a@v1.0.0%2Babc#cmd/b" {
		t.Errorf("the program is %s", got)
	}
	want := []component{
		{Type: "library", Ref: "pkg:golang/std@1.26.8", Name: "std", Version: "1.26.8", PackageURL: "pkg:golang/std@1.26.8"},
		{Type: "library", Ref: "pkg:golang/example.org/lib/v2@v2.0.1", Name: "example.org/lib/v2", Version: "v2.0.1", PackageURL: "pkg:golang/example.org/lib/v2@v2.0.1", Hashes: []hash{{"SHA-256", "010203"}}},
	}
	if !reflect.DeepEqual(b.Components, want) {
		t.Errorf("%+v\nwant %+v", b.Components, want)
	}
}
