package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/version"
)

// programs are built from ./cmd/NAME as vega-NAME.
var programs = []string{"server", "client", "router"}

// nfpm writes the packages; `go run` builds it.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3"

func main() {
	r := release{out: "dist/release"}
	flag.BoolVar(&r.snapshot, "snapshot", false, "build from any commit, without a tag")
	flag.StringVar(&r.out, "out", r.out, "`folder` for the results; what it held is deleted")
	targets := flag.String("targets", "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64,windows/amd64,windows/arm64",
		"`systems` and processors, separated by commas")
	flag.Parse()
	err := r.identify()
	if err == nil {
		err = r.build(strings.Split(*targets, ","))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// release is what is built from one commit.
type release struct {
	snapshot bool
	out      string
	version  string // such as 0.2.0, or 0.2.0-dev+2fe2daf6c01f of a snapshot
	commit   string
	time     time.Time // of the commit: the age of all files in archives
}

// identify finds out which version and commit this is, and refuses a release that nobody could build again.
func (r *release) identify() error {
	var err error
	r.commit, err = output("git", "rev-parse", "HEAD")
	if err != nil {
		return err
	}
	stamp, err := output("git", "show", "--no-patch", "--format=%cI", "HEAD")
	if err != nil {
		return err
	}
	r.time, err = time.Parse(time.RFC3339, stamp)
	if err != nil {
		return err
	}
	if r.snapshot {
		r.version = version.Release + "+" + r.commit[:12]
		return nil
	}
	r.version = version.Release
	changed, err := output("git", "status", "--porcelain")
	if err != nil {
		return err
	}
	tags, err := output("git", "tag", "--points-at", "HEAD")
	if err != nil {
		return err
	}
	return mayRelease(r.version, changed, strings.Fields(tags))
}

// mayRelease reports what keeps a tree from being released as version; changed lists files that
// differ from the commit.
func mayRelease(version, changed string, tags []string) error {
	switch {
	case strings.Contains(version, "-dev"):
		return fmt.Errorf("the version is %s: set Release in internal/base/version, or use --snapshot", version)
	case changed != "":
		return errors.New("files differ from the commit (git status): commit them, or use --snapshot")
	}
	for _, tag := range tags {
		if tag == "v"+version {
			return nil
		}
	}
	return fmt.Errorf("the commit has no tag v%s: git tag v%s, or use --snapshot", version, version)
}

func (r *release) build(targets []string) error {
	if err := os.RemoveAll(r.out); err != nil {
		return err
	}
	changelog, err := os.ReadFile("CHANGELOG.md")
	if err != nil {
		return err
	}
	text, err := notes(string(changelog), r.version, r.snapshot)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(r.out, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(r.out, "notes.md"), []byte(text), 0o644); err != nil {
		return err
	}
	for _, target := range targets {
		system, processor, ok := strings.Cut(target, "/")
		if !ok {
			return fmt.Errorf("target %q is not SYSTEM/PROCESSOR, such as linux/arm64", target)
		}
		fmt.Fprintln(os.Stderr, "building for", target)
		if err := r.buildFor(system, processor); err != nil {
			return fmt.Errorf("%s: %w", target, err)
		}
	}
	return writeSums(r.out)
}

// buildFor builds, archives and packages the programs for one system and processor.
func (r *release) buildFor(system, processor string) error {
	bin, err := os.MkdirTemp("", "vegadb-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(bin)
	flags := "-s -w -X github.com/prakashpandey/vegadb/internal/base/version.commit=" + r.commit
	var files []file
	for _, program := range programs {
		name := "vega-" + program
		if system == "windows" {
			name += ".exe"
		}
		path := filepath.Join(bin, name)
		profile := "off"
		if program == "server" {
			profile = "packaging/vega-server.pgo" // profile-guided optimization: see docs/decisions/0042
		}
		build := exec.Command("go", "build", "-trimpath", "-buildvcs=false",
			"-pgo", profile, "-ldflags", flags, "-o", path, "./cmd/"+program)
		build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+system, "GOARCH="+processor)
		if err := run(build); err != nil {
			return err
		}
		files = append(files, file{name: name, from: path, mode: 0o755})
	}
	base := fmt.Sprintf("vegadb_%s_%s_%s", r.version, system, processor)
	files = append(files, documents(system)...)
	if err := writeArchive(filepath.Join(r.out, base), system == "windows", r.time, files); err != nil {
		return err
	}
	if system != "linux" {
		return nil
	}
	if err := r.sbom(bin, processor); err != nil {
		return err
	}
	return r.packages(bin, processor)
}

// sbom lists the libraries in each program. They are the same on all systems but for a few; Linux
// stands for them.
func (r *release) sbom(bin, processor string) error {
	for _, program := range programs {
		to := filepath.Join(r.out, fmt.Sprintf("vega-%s_%s_linux_%s.cdx.json", program, r.version, processor))
		if err := writeSBOM(to, filepath.Join(bin, "vega-"+program), r.version, r.time); err != nil {
			return err
		}
	}
	return nil
}

// packages writes the deb and the rpm that packaging/nfpm.yaml describes.
func (r *release) packages(bin, processor string) error {
	for _, format := range []string{"deb", "rpm"} {
		pack := exec.Command("go", "run", nfpm, "package", "--config",
			"packaging/nfpm.yaml", "--packager", format, "--target", r.out+"/")
		pack.Env = append(os.Environ(), "VERSION="+r.version, "PROCESSOR="+processor, "BIN="+bin,
			"SOURCE_DATE_EPOCH="+fmt.Sprint(r.time.Unix()))
		if err := run(pack); err != nil {
			return err
		}
	}
	return nil
}

// output runs a program and returns what it printed, without the space around it.
func output(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", cmd, err)
	}
	return strings.TrimSpace(string(out)), nil
}

func run(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
