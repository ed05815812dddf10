package seeded

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/testkit/sources"
)

// ErrUnsupported is returned by Build if this package cannot patch the installed Go runtime.
var ErrUnsupported = errors.New("seeded programs require Go 1.26 on Linux or WebAssembly")

//go:embed _runtime/seeded.go
var addition string

//go:embed _maps/seeded.go
var mapsAddition string

// Build compiles the main package pkg with the seeded runtime and writes the binary to the file
// out. pkg is an import path or a directory that begins with "./". The build tags faketime,
// simulated and noasm are always set, in addition to tags.
//
// The first build also compiles the standard library, which can take a minute. Later builds use
// Go's build cache.
func Build(ctx context.Context, out, pkg string, tags ...string) error {
	return BuildReplacing(ctx, out, pkg, nil, tags...)
}

// BuildReplacing is like Build, but substitutes some source files. As with go build's -overlay
// flag, replace maps the path of each source file to the path of its replacement.
func BuildReplacing(ctx context.Context, out, pkg string, replace map[string]string, tags ...string) error {
	if runtime.GOOS != "linux" {
		return fmt.Errorf("%w, not %s", ErrUnsupported, runtime.GOOS)
	}
	// Omit debug information to speed up the build. Stack traces and profiles work without it.
	return build(ctx, nil, tags, replace, "-gcflags=all=-dwarf=false", "-ldflags=-w", "-o", out, pkg)
}

// BuildWasm is like Build, but produces WebAssembly for WASI (preview 1) and can be called on any
// operating system. The program must set its seed by calling Restart. It relies on the WASI host
// only for its arguments and its output.
func BuildWasm(ctx context.Context, out, pkg string, tags ...string) error {
	// The -l flag disables inlining, which reduces the compressed size of the binary.
	env := []string{"GOOS=wasip1", "GOARCH=wasm"}
	return build(ctx, env, tags, nil, "-gcflags=all=-l", "-ldflags=-s -w", "-o", out, pkg)
}

func build(ctx context.Context, env, tags []string, replace map[string]string, args ...string) error {
	if lock := awaitOtherBuilds(ctx); lock != nil {
		defer lock.Close()
	}
	dir, err := os.MkdirTemp("", "seeded")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	root, err := goRoot(ctx, dir)
	if err != nil {
		return err
	}
	overlay, err := writeOverlay(filepath.Join(root, "src"), dir, replace)
	if err != nil {
		return err
	}
	// The tag faketime selects the runtime's fake clock. Our own files use the tag simulated instead, so
	// that they can be linted without compiling the standard library again.
	// Set noasm because the assembly implementation of package s2 produces different compressed
	// output than the pure Go implementation.
	tags = append([]string{"faketime", "simulated", "noasm"}, tags...)
	cmd := exec.CommandContext(ctx, filepath.Join(root, "bin", "go"),
		"build", "-overlay", overlay, "-tags", strings.Join(tags, ","),
		// These flags override any conflicting flags in GOFLAGS.
		"-trimpath", "-buildmode=exe", "-race=false", "-cover=false", "-buildvcs=false")
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append(append(os.Environ(), "CGO_ENABLED=0", "GOROOT="+root, "GOTOOLCHAIN=local"), env...)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s with the seeded runtime: %w\n%s", args[len(args)-1], err, text)
	}
	// Tell go test's result cache about the program's sources, so that changing them reruns the
	// test that built it.
	return sources.TrackLike(cmd, "-tags", strings.Join(tags, ","), args[len(args)-1])
}

// awaitOtherBuilds serializes builds across processes by acquiring a file lock, which the caller
// must close. It returns nil if the lock cannot be acquired or ctx is done.
//
// Go's build cache only shares packages that have finished compiling. Without the lock, tests of
// different packages that run concurrently would each compile the standard library and the server.
func awaitOtherBuilds(ctx context.Context) io.Closer {
	for {
		lock, err := vfs.OS().Lock(filepath.Join(os.TempDir(), "vegadb-seeded.lock"))
		if err == nil {
			return lock
		}
		if !errors.Is(err, vfs.ErrLocked) || !timeutil.Sleep(ctx, 100*time.Millisecond) {
			return nil
		}
	}
}

// toolchain is the Go version to use if the installed version is not supported.
const toolchain = "go1.26.8"

type goEnv struct{ GOROOT, GOVERSION, GOMODCACHE, GOTOOLCHAIN string }

func (e goEnv) supported() bool { return strings.HasPrefix(e.GOVERSION, "go1.26") }

// readGoEnv runs "go env" with the given additional environment variables and parses the output.
func readGoEnv(ctx context.Context, variables ...string) (env goEnv, err error) {
	cmd := exec.CommandContext(ctx, "go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE", "GOTOOLCHAIN")
	cmd.Env = append(os.Environ(), variables...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	text, err := cmd.Output()
	if err != nil {
		return env, fmt.Errorf("go env: %w\n%s", err, &stderr)
	}
	if err := json.Unmarshal(text, &env); err != nil {
		return env, fmt.Errorf("go env: %w", err)
	}
	return env, nil
}

// goRoot returns the GOROOT of a supported Go version. If the installed go command is newer, it
// downloads a supported version, provided that GOTOOLCHAIN allows it.
//
// Downloaded toolchains are stored in the module cache, where overlays are not allowed. In that
// case, goRoot creates a symbolic link to the toolchain in dir (or a copy, if the system does not
// support links) and returns that path instead.
func goRoot(ctx context.Context, dir string) (string, error) {
	env, err := readGoEnv(ctx)
	if err == nil && !env.supported() && strings.HasSuffix(env.GOTOOLCHAIN, "auto") {
		env, err = readGoEnv(ctx, "GOTOOLCHAIN="+toolchain)
	}
	switch {
	case err != nil:
		return "", err
	case !env.supported():
		return "", fmt.Errorf("%w, not %s (set GOTOOLCHAIN=%s to select a supported version)",
			ErrUnsupported, env.GOVERSION, toolchain)
	case !strings.HasPrefix(env.GOROOT, env.GOMODCACHE):
		return env.GOROOT, nil
	}
	root := filepath.Join(dir, "go")
	if os.Symlink(env.GOROOT, root) == nil {
		return root, nil
	}
	return root, os.CopyFS(root, os.DirFS(env.GOROOT))
}

// writeOverlay writes the edited copies of the standard library files under src to dir. It then
// writes a JSON file for go build's -overlay flag, which lists those copies and the replacements in
// extra, and returns the path of that file.
func writeOverlay(src, dir string, extra map[string]string) (string, error) {
	files, err := editRuntime(src)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	replace := map[string]string{}
	maps.Copy(replace, extra)
	for name, text := range files {
		copied := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		replace[filepath.Join(src, name)] = copied
		if err := os.WriteFile(copied, []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, "overlay.json")
	return file, os.WriteFile(file, text, 0o600)
}

// editRuntime applies all edits and replacements to the standard library under src. It returns the
// contents of each added or changed file, keyed by relative path. The edits preserve line numbers.
func editRuntime(src string) (files map[string]string, failures error) {
	files = map[string]string{"runtime/seeded.go": addition, "internal/runtime/maps/seeded.go": mapsAddition}
	read := func(name string) string {
		if text, edited := files[name]; edited {
			return text
		}
		text, err := os.ReadFile(filepath.Join(src, name))
		failures = errors.Join(failures, err)
		return string(text)
	}
	for _, e := range edits {
		text := read(e.file)
		if e.function == "" {
			// An edit that names no function appends a declaration to the file.
			files[e.file] = text + e.statement + "\n"
			continue
		}
		// Match the signature of the function or method, up to the opening brace of its body.
		at := regexp.MustCompile(`(?m)^func (\(.*?\) )?` + e.function + `\(.*? \{`).FindStringIndex(text)
		if at == nil {
			return nil, errors.Join(failures, fmt.Errorf("%s: function %s not found", e.file, e.function))
		}
		// Insert the statement on the same line as the brace, to preserve line numbers.
		files[e.file] = text[:at[1]] + " " + e.statement + "; " + text[at[1]:]
	}
	for _, r := range replacements {
		text := read(r.file)
		if !strings.Contains(text, r.old) {
			return nil, errors.Join(failures, fmt.Errorf("%s: text %q not found", r.file, r.old))
		}
		files[r.file] = strings.ReplaceAll(text, r.old, r.new)
	}
	return files, failures
}
