package peer

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Release is a server that is newer than Debian's. conda-forge has it.
type Release struct {
	name, pkg, version, program string
}

// The releases that VegaDB is compared with.
var (
	Redis8  = Release{name: "Redis", pkg: "redis-server", version: "8.8.0", program: "redis-server"}
	Valkey9 = Release{name: "Valkey", pkg: "valkey-server", version: "9.1.0", program: "valkey-server"}
)

// Find returns the server in a folder of its own below dir. micromamba installs it there when it is missing.
func (r Release) Find(ctx context.Context, dir string, log func(string, ...any)) (Redis, error) {
	program, err := r.install(ctx, dir, log)
	if err != nil {
		return Redis{}, err
	}
	return Redis{Program: program, Called: r.name + " " + Version(ctx, program, "--version")}, nil
}

// install returns the path of the program.
func (r Release) install(ctx context.Context, dir string, log func(string, ...any)) (string, error) {
	prefix := filepath.Join(dir, r.pkg+"-"+r.version)
	program, err := filepath.Abs(filepath.Join(prefix, "bin", r.program))
	if err != nil {
		return "", err
	}
	if _, err := os.Stat(program); err != nil {
		log("installing %s %s with micromamba", r.name, r.version)
		cmd := exec.CommandContext(ctx, "micromamba", "create", "-y",
			"-q", "-p", prefix, "-c", "conda-forge", r.pkg+"="+r.version)
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("micromamba installs %s %s: %w\n%s", r.name, r.version, err, out)
		}
	}
	return program, nil
}

// Releases returns Redis and Valkey, in this order.
func Releases(ctx context.Context, dir string, log func(string, ...any)) ([]Redis, error) {
	var all []Redis
	for _, release := range []Release{Redis8, Valkey9} {
		found, err := release.Find(ctx, dir, log)
		if err != nil {
			return nil, err
		}
		all = append(all, found)
	}
	return all, nil
}

// Generator returns the path of Valkey's valkey-benchmark, the fastest load generator of its kind.
// That of Redis 7 is slower than the servers.
func Generator(ctx context.Context, dir string, log func(string, ...any)) (string, error) {
	kind, err := Valkey9.Find(ctx, dir, log)
	if err != nil {
		return "", err
	}
	return filepath.Join(filepath.Dir(kind.Program), "valkey-benchmark"), nil
}
