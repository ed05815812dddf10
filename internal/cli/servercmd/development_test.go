package servercmd

import (
	"archive/zip"
	"io/fs"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// The zip file contains a data directory, a backup and an archive written by the development build
// at commit 7ffee22a. Their formats are labeled version 1, just like the released formats. Every
// command must recognize them as development formats, rather than report corruption, and must leave
// them unmodified.
func TestDevelopmentFormats_AreRejectedAndLeftUntouched(t *testing.T) {
	original, err := zip.OpenReader("testdata/7ffee22a.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer original.Close()
	t.Chdir(t.TempDir())
	if err := os.CopyFS("old", original); err != nil {
		t.Fatal(err)
	}
	const ports = " --addr 127.0.0.1:0 --admin-addr= --log-segment-bytes 4MiB --max-value-bytes 64KiB"
	for _, line := range []string{
		"--data-dir old/data" + ports,
		"check old/data",
		"repair --apply old/data",
		"recover old/data --to recovered",
		"--data-dir a --import old/backup" + ports,
		"--data-dir b --import old/archive" + ports,
	} {
		w := newTestEnv(strings.Fields(line)...)
		// Replace the fakes with the real file system and a real node, so that the old files are
		// actually read.
		w.FS = vfs.OS()
		w.Launch = func(c vegadb.Config) (Node, error) { return vegadb.Launch(c) }
		code := Run(&w.Env)
		output := w.out.String() + w.err.String()
		if code != 1 || !strings.Contains(output, version.ErrDevelopmentFormat.Error()) ||
			strings.Contains(output, "damaged") || strings.Contains(output, "corrupt") {
			t.Errorf("Run(%s) = %d, want 1 and ErrDevelopmentFormat; output: %s", line, code, output)
		}
	}
	if !maps.Equal(contentsOf(t, original), contentsOf(t, os.DirFS("old"))) {
		t.Error("the commands modified the old files, want them unchanged")
	}
}

// contentsOf returns the contents of every file, keyed by path. Directories map to "".
func contentsOf(t *testing.T, files fs.FS) map[string]string {
	contents := map[string]string{}
	err := fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		var data []byte
		if err == nil && !entry.IsDir() {
			data, err = fs.ReadFile(files, path)
		}
		contents[path] = string(data)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return contents
}
