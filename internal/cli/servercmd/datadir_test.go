package servercmd

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// These tests cover "vega-server check" and "vega-server repair", which examine the data directory
// of a stopped server.
//
// newTestEnv(args...) returns a fake process environment with those arguments, an in-memory file
// system (FS), and buffers that capture standard output (out) and standard error (err). Run
// executes vega-server in that environment and returns its exit code. wantOneLine checks that
// standard error is a single line that contains the given text.

// newDataDir initializes an empty data directory named "d", as the first startup would.
func newDataDir(t *testing.T, fs vfs.FS) {
	t.Helper()
	d, err := datadir.Open(fs, "d", datadir.Want{Partitions: 4, Rand: rand.Reader, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestCheckAndRepair_AcceptAHealthyDirectory(t *testing.T) {
	for _, args := range [][]string{{"check", "d"}, {"repair", "d"}, {"repair", "d", "--apply"}} {
		w := newTestEnv(args...)
		newDataDir(t, w.FS)
		if code := Run(&w.Env); code != 0 {
			t.Errorf("Run(%v) = %d, want 0; output: %s%s", args, code, w.out.String(), w.err.String())
		}
		if !strings.Contains(w.out.String(), "verdict: ok") || w.err.String() != "" {
			t.Errorf(`Run(%v) printed %q and the errors %q, want "verdict: ok" and no error`,
				args, w.out.String(), w.err.String())
		}
	}
}

// The test corrupts the VEGA file, which identifies the data directory. Without --apply, both
// commands must report the file and leave it unchanged.
func TestCheckAndRepair_ReportCorruptionWithoutChangingFiles(t *testing.T) {
	for _, args := range [][]string{{"check", "d"}, {"repair", "d"}, {"check", "--json", "d"}} {
		w := newTestEnv(args...)
		newDataDir(t, w.FS)
		corrupt := []byte("vega-directory 1\nnode of somebody else\n")
		f, err := w.FS.Create("d/VEGA")
		if err != nil {
			t.Fatal(err)
		}
		f.Write(corrupt)
		f.Close()
		if code := Run(&w.Env); code != 1 {
			t.Errorf("Run(%v) = %d, want 1", args, code)
		}
		wantOneLine(t, w, "d is damaged")
		if !strings.Contains(w.out.String(), "VEGA") {
			t.Errorf("Run(%v): the report does not mention the corrupt file VEGA: %s", args, w.out.String())
		}
		if args[1] == "--json" {
			var r datadir.Report
			if err := json.Unmarshal([]byte(w.out.String()), &r); err != nil || r.Verdict != datadir.Damaged {
				t.Errorf(`decoding the report returned %v for %s, want the verdict "damaged"`, err, w.out.String())
			}
		}
		f, err = w.FS.Open("d/VEGA")
		if err != nil {
			t.Fatal(err)
		}
		after, _ := io.ReadAll(f)
		if !bytes.Equal(after, corrupt) {
			t.Errorf("Run(%v) modified the corrupt file, want it unchanged", args)
		}
	}
}

func TestCheckAndRepair_RequireOneUnlockedDirectory(t *testing.T) {
	for _, command := range []string{"check", "repair"} {
		for name, tc := range map[string]struct {
			args []string
			want string
		}{
			"no argument":   {nil, "vega-server " + command + " DIR"},
			"two arguments": {[]string{"a", "b"}, "one argument"},
			"missing":       {[]string{"nowhere"}, "nowhere"},
			"unknown flag":  {[]string{"d", "--force"}, "--force"},
			"in use":        {[]string{"d"}, "in use"},
		} {
			w := newTestEnv(append([]string{command}, tc.args...)...)
			newDataDir(t, w.FS)
			if name == "in use" {
				// Hold the directory's lock, as a running server would.
				lock, err := w.FS.Lock("d/LOCK")
				if err != nil {
					t.Fatal(err)
				}
				defer lock.Close()
			}
			if code := Run(&w.Env); code != 1 {
				t.Errorf("%s, %s: exit code = %d, want 1", command, name, code)
			}
			wantOneLine(t, w, tc.want)
			if w.out.String() != "" {
				t.Errorf("%s, %s: stdout = %q, want no output", command, name, w.out.String())
			}
		}
	}
}

// When the server replaces Redis, it keeps its data in the vega-data subdirectory of Redis's
// volume. Given the volume's path, both commands must find that subdirectory and recognize the
// optional files in it.
func TestCheckAndRepair_FindSubdirectoryAndRecognizeAllFiles(t *testing.T) {
	for _, command := range []string{"check", "repair"} {
		w := newTestEnv(command, "volume")
		d, err := datadir.Open(w.FS, "volume/vega-data", datadir.Want{Partitions: 4, Rand: rand.Reader, Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		// Create two of the optional files. Their values do not matter.
		err = errors.Join(d.Store(datadir.StartsFile, 1), d.Store(datadir.JoiningFile, false), d.Close())
		if err != nil {
			t.Fatal(err)
		}
		code := Run(&w.Env)
		if out := w.out.String(); code != 0 || strings.Contains(out, "not a VegaDB file") {
			t.Errorf("%s: got exit code %d, want 0 and no unknown file: %s%s", command, code, out, w.err.String())
		}
	}
}
