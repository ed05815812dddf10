package vfs

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestOutput_ReplacesTheTargetOfALinkOnlyOnCommit(t *testing.T) {
	dir := t.TempDir()
	link := filepath.Join(t.TempDir(), "link")
	target := filepath.Join(dir, "target")
	// Both links dangle until the first commit.
	if err := errors.Join(os.Symlink(filepath.Join(dir, "next"), link), os.Symlink("target", filepath.Join(dir, "next"))); err != nil {
		t.Fatal(err)
	}
	if err := ReplaceOSFile(link, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"old", "new"} {
		o, err := CreateOutput(link, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		finish := o.Abort
		if want == "new" {
			finish = o.Commit
		}
		_, err = o.WriteString("new")
		if err := errors.Join(err, finish()); err != nil {
			t.Fatal(err)
		}
		got, _ := os.ReadFile(target)
		if files, _ := os.ReadDir(dir); string(got) != want || len(files) != 2 {
			t.Errorf("the target holds %q in a directory with %v, want %q and no temporary file", got, files, want)
		}
	}
}

func TestOutput_WritesToPipesAndDescriptorsInPlace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	if err := errors.Join(syscall.Mkfifo(path, 0o600), os.WriteFile(path+".log", []byte("old "), 0o600)); err != nil {
		t.Fatal(err)
	}
	pipe, pipeErr := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	log, logErr := os.Open(path + ".log")
	if err := errors.Join(pipeErr, logErr); err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	defer log.Close()
	for _, c := range []struct {
		path   string
		reader io.Reader
		want   string
	}{{path, pipe, "new"}, {fmt.Sprint("/dev/fd/", log.Fd()), log, "old new"}} {
		err := ReplaceOSFile(c.path, []byte("new"), 0o600)
		if got, _ := io.ReadAll(c.reader); err != nil || string(got) != c.want {
			t.Errorf("ReplaceOSFile(%s) = %v, and the reader received %q, want %q", c.path, err, got, c.want)
		}
	}
}
