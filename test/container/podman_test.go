//go:build container

package container

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

var (
	podmanPath  = flag.String("podman", "", "the script DIR/podman that build.sh has written")
	redisPath   = flag.String("redis", "", "a real redis-server, which writes the used volumes")
	composePath = flag.String("compose", "", "the program docker-compose")
)

// result is the outcome of a command.
type result struct {
	stdout, stderr string
	code           int
}

func execute(t *testing.T, command ...string) result {
	t.Helper()
	// t.Context cannot be used here, because cleanup functions also call execute.
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); err != nil && (ctx.Err() != nil || !errors.As(err, new(*exec.ExitError))) {
		t.Fatalf("running %q failed: %v\n%s%s", command, err, &stdout, &stderr)
	}
	return result{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// mustExecute runs a command and returns its output. It fails the test if the command fails.
func mustExecute(t *testing.T, command ...string) string {
	t.Helper()
	r := execute(t, command...)
	if r.code != 0 {
		t.Fatalf("%q ended with %d, want 0:\n%s%s", command, r.code, r.stdout, r.stderr)
	}
	return strings.TrimSpace(r.stdout)
}

func podman(t *testing.T, args ...string) string {
	t.Helper()
	return mustExecute(t, append([]string{*podmanPath}, args...)...)
}

// container is a container that the test has started.
type container struct {
	t  *testing.T
	id string
}

// run starts a container from the VegaDB image. options holds space-separated flags for podman run.
func run(t *testing.T, options string, command ...string) container {
	t.Helper()
	c := container{
		t, podman(t, slices.Concat([]string{"create"}, strings.Fields(options), []string{"vegadb"}, command)...),
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the container's log:\n%s", c.log())
		}
		podman(t, "rm", "--force", "--volumes", "--time", "0", c.id)
	})
	podman(t, "start", c.id)
	return c
}

func (c container) inspect(field string) string {
	return podman(c.t, "inspect", "--format", field, c.id)
}

func (c container) log() string {
	r := execute(c.t, *podmanPath, "logs", c.id)
	return r.stdout + r.stderr
}

// shell runs a command in the container the same way a container engine runs a CMD-SHELL health
// check.
func (c container) shell(command string) result {
	return execute(c.t, *podmanPath, "exec", c.id, "/bin/sh", "-c", command)
}

// awaitHealthy waits until the Dockerfile's HEALTHCHECK passes.
func (c container) awaitHealthy() {
	c.t.Helper()
	suite.Eventually(c.t, "the container is healthy", func() bool {
		if c.inspect("{{.State.Running}}") != "true" {
			c.t.Fatal("the container has ended, want that it runs")
		}
		return execute(c.t, *podmanPath, "healthcheck", "run", c.id).code == 0
	})
}

// client connects from outside the container, as an application does.
func (c container) client(password string) *redis.Client {
	host := c.inspect("{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}")
	client := redis.NewClient(&redis.Options{Addr: host + ":6379", Password: password, ReadTimeout: time.Minute})
	c.t.Cleanup(func() { client.Close() })
	return client
}

// wantUser checks that the container's process 1 is the server or router itself, and that it runs
// with the given UID and no capabilities.
func (c container) wantUser(uid int) {
	c.t.Helper()
	text, err := os.ReadFile("/proc/" + c.inspect("{{.State.Pid}}") + "/status")
	must(c.t, err)
	for _, want := range []string{
		`Name:\t\w+-(server|router)`, fmt.Sprintf(`Uid:(\t%d){4}`, uid), `CapEff:\t0+`,
	} {
		if !regexp.MustCompile(`(?m)^` + want + `$`).Match(text) {
			c.t.Errorf("the status of process 1 has no line %s:\n%s", want, text)
		}
	}
}

// stop stops the container and checks that SIGTERM reaches the server and causes a graceful
// shutdown.
func (c container) stop() {
	c.t.Helper()
	podman(c.t, "stop", "--time", "30", c.id)
	if code := c.inspect("{{.State.ExitCode}}"); code != "0" {
		c.t.Errorf("the exit code after SIGTERM is %s, want 0", code)
	}
}

// wantFailure checks that the container exits with code 1 and that its log contains all of the
// given phrases.
func (c container) wantRefusal(words ...string) {
	c.t.Helper()
	if code := podman(c.t, "wait", c.id); code != "1" {
		c.t.Errorf("the exit code is %s, want 1", code)
	}
	log := c.log()
	c.t.Logf("refused: %s", log)
	for _, word := range words {
		if !strings.Contains(log, word) {
			c.t.Errorf("the refusal does not mention %q", word)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantValue(t *testing.T, client *redis.Client, key, want string) {
	t.Helper()
	if got, err := client.Get(t.Context(), key).Result(); got != want {
		t.Errorf("GET %s = %q (%v), want %q", key, got, err, want)
	}
}

// directory returns a new directory owned by uid, for use as a bind mount.
func directory(t *testing.T, uid int) string {
	dir := t.TempDir()
	must(t, os.Chmod(dir, 0o755))
	must(t, os.Chown(dir, uid, uid))
	return dir
}

// usedVolume returns a directory that a real Redis server has used. The server runs with the given
// flags, stores the key "old", and is then stopped. Only the user uid can read the resulting files.
func usedVolume(t *testing.T, uid int, flags ...string) string {
	dir := directory(t, uid)
	socket := filepath.Join(os.TempDir(), rand.Text()) // a path in t.TempDir can be too long
	server := exec.CommandContext(t.Context(), *redisPath,
		append([]string{"--port", "0", "--unixsocket", socket, "--dir", dir}, flags...)...)
	must(t, server.Start())
	suite.EventuallySucceeds(t, func() error {
		if _, err := os.Stat(socket); err != nil {
			return err
		}
		client := redis.NewClient(&redis.Options{Network: "unix", Addr: socket})
		defer client.Close()
		return client.Set(t.Context(), "old", "from Redis", 0).Err()
	})
	must(t, server.Process.Signal(os.Interrupt))
	must(t, server.Wait())
	// Backdate the append-only files, as if the application had stopped writing a minute before
	// Redis stopped.
	lastWrite := time.Now().Add(-time.Minute)
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == dir {
			return err
		}
		if strings.Contains(path, "appendonlydir") {
			must(t, os.Chtimes(path, lastWrite, lastWrite))
		}
		mode := fs.FileMode(0o600)
		if entry.IsDir() {
			mode = 0o700
		}
		return errors.Join(os.Chown(path, uid, uid), os.Chmod(path, mode))
	}))
	return dir
}
