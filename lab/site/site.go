package site

import (
	"compress/gzip"
	"context"
	"embed"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/theme"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/lab/experiments"
	"github.com/prakashpandey/vegadb/sim/seeded"
)

//go:embed page
var page embed.FS

const (
	simulatorFile = "lab.wasm.gz"
	needsCheckout = "the laboratory is built from VegaDB's source code; run this command in the root of a checkout"
)

// Write builds the site from the module in the working directory, and writes it to dir. It reports
// slow steps to progress.
func Write(ctx context.Context, dir string, progress io.Writer) error {
	if err := WritePage(dir, experiments.Recorded()); err != nil {
		return err
	}
	return WriteSimulator(ctx, dir, progress)
}

// WritePage writes the whole site except for the simulator, and does not compile anything. If an
// experiment is missing from recorded, the page falls back to simulating its first run.
func WritePage(dir string, recorded experiments.Recordings) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	files, err := page.ReadDir("page")
	if err != nil {
		return err
	}
	for _, file := range files {
		text, err := page.ReadFile("page/" + file.Name())
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, file.Name()), text, 0o644)
		}
		if err != nil {
			return err
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "theme.css"), theme.CSS, 0o644); err != nil {
		return err
	}
	return writeExperiments(dir, recorded)
}

// WriteSimulator compiles the simulator to WebAssembly and writes a compressed copy to dir, unless
// dir already has an up-to-date one. It prints a notice to progress before the first build, which
// is slow.
func WriteSimulator(ctx context.Context, dir string, progress io.Writer) error {
	cache, err := CacheDir()
	if err != nil {
		return err
	}
	// The uncompressed binary is kept, so that the Go toolchain rebuilds it only when the source changes.
	wasm := filepath.Join(cache, "lab.wasm")
	gzipPath := filepath.Join(dir, simulatorFile)
	if _, err := os.Stat(wasm); err != nil {
		fmt.Fprintln(progress, "building the simulator for the browser; the first build takes a few minutes")
	}
	if err := seeded.BuildWasm(ctx, wasm, lab.RunnerPackage, "mutants"); err != nil {
		return fmt.Errorf("%w\n%s", err, needsCheckout)
	}
	built, err := os.Stat(wasm)
	if err != nil {
		return err
	}
	if old, err := os.Stat(gzipPath); err == nil && old.ModTime().After(built.ModTime()) {
		return nil
	}
	return gzipFile(wasm, gzipPath)
}

// CacheDir returns the directory for generated files that are reused between builds. Each checkout
// has its own directory, so that a page is never served with the simulator of another version.
func CacheDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	source, err := os.Getwd()
	if err != nil {
		return "", err
	}
	h := fnv.New64a()
	h.Write([]byte(source))
	return filepath.Join(cache, "vegadb-lab", fmt.Sprintf("%016x", h.Sum64())), nil
}

// gzipFile writes a gzip-compressed copy of the file src to dst. It replaces dst atomically, because
// an interrupted write would otherwise leave a truncated file that appears to be up to date.
func gzipFile(src, dst string) error {
	in, err := os.Open(src)
	if err != nil {
		return err
	}
	defer in.Close()
	partial := dst + ".partial"
	out, err := os.Create(partial)
	if err != nil {
		return err
	}
	z := gzip.NewWriter(out)
	_, err = io.Copy(z, in)
	if err := errors.Join(err, z.Close(), out.Close()); err != nil {
		return err
	}
	return os.Rename(partial, dst)
}
