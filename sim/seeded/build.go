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

// ErrUnsupported is returned by Build if this package does not know the runtime of the installed Go.
var ErrUnsupported = errors.New("seeded programs need Go 1.26, and Linux or WebAssembly")

//go:embed _runtime/seeded.go
var addition string

//go:embed _maps/seeded.go
var mapsAddition string

// Build compiles the main package pkg (an import path, or a directory that begins with ./) with the
// seeded runtime and writes the program to the file out. The first build compiles the standard
// library too, which can take a minute; then Go's build cache has it. The build tags are faketime,
// noasm and tags.
func Build(ctx context.Context, out, pkg string, tags ...string) error {
	return BuildReplacing(ctx, out, pkg, nil, tags...)
}

// BuildReplacing is like Build, but compiles other files in place of some source files. replace maps the path
// of a source file to that of its replacement, as in go build's flag -overlay.
func BuildReplacing(ctx context.Context, out, pkg string, replace map[string]string, tags ...string) error {
	if runtime.GOOS != "linux" {
		return fmt.Errorf("%w, not %s", ErrUnsupported, runtime.GOOS)
	}
	// Debug information would only cost time: stack traces and profiles do not need it.
	return build(ctx, nil, tags, replace, "-gcflags=all=-dwarf=false", "-ldflags=-w", "-o", out, pkg)
}

// BuildWasm is like Build, but writes WebAssembly for the system interface WASI (preview 1), and
// works on every system. The program gets its seed from Restart. It needs a host for its arguments
// and its output only.
func BuildWasm(ctx context.Context, out, pkg string, tags ...string) error {
	// -l turns inlining off, which makes the compressed code smaller.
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
	// The assembly of package s2 compresses to other bytes than its Go code.
	tags = append([]string{"faketime", "noasm"}, tags...)
	cmd := exec.CommandContext(ctx, filepath.Join(root, "bin", "go"),
		"build", "-overlay", overlay, "-tags", strings.Join(tags, ","),
		"-trimpath", "-buildmode=exe", "-race=false", "-cover=false", "-buildvcs=false") // whatever GOFLAGS has
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append(append(os.Environ(), "CGO_ENABLED=0", "GOROOT="+root, "GOTOOLCHAIN=local"), env...)
	if text, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s with the seeded runtime: %w\n%s", args[len(args)-1], err, text)
	}
	return sources.TrackLike(cmd, "-tags", strings.Join(tags, ","), args[len(args)-1])
}

// awaitOtherBuilds returns a lock that makes other builds wait; nil if there can be none. Go's cache shares only
// finished packages, so the tests of several packages would each compile the standard library and the server.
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

// toolchain is the version of Go that is used if the installed one has an unknown runtime.
const toolchain = "go1.26.8"

type goEnv struct{ GOROOT, GOVERSION, GOMODCACHE, GOTOOLCHAIN string }

func (e goEnv) supported() bool { return strings.HasPrefix(e.GOVERSION, "go1.26") }

// readGoEnv runs go env with additional variables.
func readGoEnv(ctx context.Context, variables ...string) (env goEnv, err error) {
	cmd := exec.CommandContext(ctx, "go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE", "GOTOOLCHAIN")
	cmd.Env = append(os.Environ(), variables...)
	var complaint bytes.Buffer
	cmd.Stderr = &complaint
	text, err := cmd.Output()
	if err != nil {
		return env, fmt.Errorf("go env: %w\n%s", err, &complaint)
	}
	if err := json.Unmarshal(text, &env); err != nil {
		return env, fmt.Errorf("go env: %w", err)
	}
	return env, nil
}

// goRoot returns the directory of a supported Go. A newer go command downloads one, if GOTOOLCHAIN
// allows downloads. Such a version is in the module cache, where overlays are not allowed. goRoot
// then returns a link to it in dir, or a copy on a system without links.
func goRoot(ctx context.Context, dir string) (string, error) {
	env, err := readGoEnv(ctx)
	if err == nil && !env.supported() && strings.HasSuffix(env.GOTOOLCHAIN, "auto") {
		env, err = readGoEnv(ctx, "GOTOOLCHAIN="+toolchain)
	}
	switch {
	case err != nil:
		return "", err
	case !env.supported():
		return "", fmt.Errorf("%w, not %s (GOTOOLCHAIN=%s in the environment selects it)",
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

// writeOverlay writes edited copies of the files below src to dir, and a file for go build's flag
// -overlay that names them and the replacements in more.
func writeOverlay(src, dir string, more map[string]string) (string, error) {
	files, err := editRuntime(src)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnsupported, err)
	}
	replace := map[string]string{}
	maps.Copy(replace, more)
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

// editRuntime returns the new text of each file below src that is added or changed. Lines keep their numbers.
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
			files[e.file] = text + e.statement + "\n"
			continue
		}
		// The signature of a function or a method, up to the brace that opens its body.
		at := regexp.MustCompile(`(?m)^func (\(.*?\) )?` + e.function + `\(.*? \{`).FindStringIndex(text)
		if at == nil {
			return nil, errors.Join(failures, fmt.Errorf("%s: there is no function %s", e.file, e.function))
		}
		files[e.file] = text[:at[1]] + " " + e.statement + "; " + text[at[1]:]
	}
	for _, r := range replacements {
		text := read(r.file)
		if !strings.Contains(text, r.old) {
			return nil, errors.Join(failures, fmt.Errorf("%s: there is no %q", r.file, r.old))
		}
		files[r.file] = strings.ReplaceAll(text, r.old, r.new)
	}
	return files, failures
}
