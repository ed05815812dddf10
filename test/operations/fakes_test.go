//go:build operations

package operations

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// fakePrograms replace the programs that need real machines or that would never exit. The guides'
// commands run on simulated machines, each of which is a directory (see world). TestMain runs a
// fake when the test binary is invoked under its name. The OPS_* environment variables tell a fake
// which machine it is running on.
var fakePrograms = map[string]func(args []string) error{
	"ssh": ssh, "scp": scp, "systemctl": systemctl, "vega-server": foreground, "redis-cli": redisCLI,
	"make": makeTarget,
	// The services run as the test's user, so this only checks the arguments.
	"systemd-sysusers": func(args []string) error {
		if !slices.Equal(args, []string{"--inline", "u vegadb - VegaDB"}) {
			return errors.New("the arguments differ from packaging/vegadb.sysusers")
		}
		return nil
	},
	"sudo": func(args []string) error { return run(exec.Command(args[0], args[1:]...)) },
}

// installFakes creates the directory of fake programs, which comes first on PATH.
func (w *world) installFakes() {
	w.must(os.Mkdir(w.bin, 0o755))
	self, err := os.Executable()
	w.must(err)
	for name := range fakePrograms {
		w.must(os.Symlink(self, filepath.Join(w.bin, name)))
	}
}

// environment returns the environment of a command on the given machine. As with a real remote
// shell, it contains none of the operator's variables.
func environment(dir, bin, machine string) []string {
	root := filepath.Join(dir, machine)
	return []string{
		"PATH=" + bin + ":" + filepath.Join(root, "usr/local/bin") + ":" + os.Getenv("PATH"), "HOME=" + filepath.Join(root, "home"),
		"NO_COLOR=1", "OPS_DIR=" + dir, "OPS_BIN=" + bin, "OPS_MACHINE=" + machine, "OPS_ADDRESS=" + os.Getenv("OPS_ADDRESS"),
		"OPS_MAKE=" + os.Getenv("OPS_MAKE"),
	}
}

// run runs cmd with this process's standard streams.
func run(cmd *exec.Cmd) error {
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	return cmd.Run()
}

// machineOf returns the machine name in an ssh destination, such as db1 for root@db1.example.
func machineOf(host string) string {
	host = host[strings.Index(host, "@")+1:]
	return strings.TrimSuffix(host, ".example")
}

// rebasePaths rewrites paths under the current machine's root to the same paths on another machine.
func rebasePaths(text, machine string) string {
	dir := os.Getenv("OPS_DIR")
	return strings.ReplaceAll(text, filepath.Join(dir, os.Getenv("OPS_MACHINE"))+"/", filepath.Join(dir, machine)+"/")
}

// ssh runs a command in a local shell with the environment and home directory of the target
// machine.
func ssh(args []string) error {
	machine := machineOf(args[0])
	cmd := exec.Command("sh", "-c", rebasePaths(strings.Join(args[1:], " "), machine))
	cmd.Env = environment(os.Getenv("OPS_DIR"), os.Getenv("OPS_BIN"), machine)
	cmd.Dir = filepath.Join(os.Getenv("OPS_DIR"), machine, "home")
	return run(cmd)
}

// scp copies files into the directory tree of the target machine.
func scp(args []string) error {
	host, path, ok := strings.Cut(args[len(args)-1], ":")
	if !ok {
		return errors.New("the fake scp can only copy to another machine")
	}
	to := rebasePaths(path, machineOf(host))
	if !filepath.IsAbs(to) {
		to = filepath.Join(os.Getenv("OPS_DIR"), machineOf(host), "home", to)
	}
	// Replace the last argument, the remote destination, with its local path.
	return run(exec.Command("cp", append(args[:len(args)-1:len(args)-1], to)...))
}

// thisMachine returns the root directory of the machine on which the fake is running.
func thisMachine() string { return filepath.Join(os.Getenv("OPS_DIR"), os.Getenv("OPS_MACHINE")) }

// makeTarget runs the real make, with this machine's root as the install destination. It skips
// compilation, because the test has already built the binaries (see player.clone).
func makeTarget(args []string) error {
	return run(exec.Command(os.Getenv("OPS_MAKE"), append(args, "GO=true", "DESTDIR="+thisMachine())...))
}

// systemctl forwards its arguments to the test process, because services must outlive this process.
func systemctl(args []string) error {
	body, err := json.Marshal(systemctlRequest{os.Getenv("OPS_MACHINE"), args})
	if err != nil {
		return err
	}
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", filepath.Join(os.Getenv("OPS_BIN"), "socket"))
	}}
	reply, err := (&http.Client{Transport: transport}).Post("http://test/", "application/json", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	if text, _ := io.ReadAll(reply.Body); reply.StatusCode != http.StatusOK {
		return errors.New(strings.TrimSpace(string(text)))
	}
	return nil
}

// redisCLI sends one command and supports the redis-cli options that the guides use. It follows
// redirects only with -c.
func redisCLI(args []string) error {
	flags := flag.NewFlagSet("redis-cli", flag.ContinueOnError)
	host := flags.String("h", "127.0.0.1", "")
	port := flags.String("p", "6379", "")
	user := flags.String("user", "", "")
	secure := flags.Bool("tls", false, "")
	ca := flags.String("cacert", "", "")
	cluster := flags.Bool("c", false, "")
	if err := flags.Parse(args); err != nil {
		return err
	}
	o := &redis.UniversalOptions{
		Addrs: []string{net.JoinHostPort(*host, *port)}, IsClusterMode: *cluster, MaxRetries: -1, ReadTimeout: time.Minute,
		Username: *user, Password: os.Getenv("REDISCLI_AUTH"),
	}
	if *secure {
		pem, err := os.ReadFile(*ca)
		if err != nil {
			return err
		}
		o.TLSConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		o.TLSConfig.RootCAs.AppendCertsFromPEM(pem)
	}
	var command []any
	for _, arg := range flags.Args() {
		command = append(command, arg)
	}
	reply, err := redis.NewUniversalClient(o).Do(context.Background(), command...).Result()
	if err != nil {
		return err
	}
	if _, ok := reply.(int64); ok {
		fmt.Print("(integer) ")
	}
	fmt.Println(reply)
	return nil
}

// foreground runs the installed vega-server. If the arguments start a server, foreground sends
// SIGTERM as soon as it is ready, as if the operator had interrupted it, and the server must exit
// cleanly. The server listens on a private address, because the default one may be in use.
func foreground(args []string) error {
	cmd := exec.Command(filepath.Join(thisMachine(), "usr/local/bin/vega-server"), args...)
	// A first argument that is not a flag is a subcommand, such as "certs", which exits without a
	// signal.
	if len(args) > 0 && !strings.HasPrefix(args[0], "-") {
		return run(cmd)
	}
	admin := os.Getenv("OPS_ADDRESS") + ":8343"
	cmd.Env = append(os.Environ(), "VEGA_ADDR="+os.Getenv("OPS_ADDRESS")+":8342", "VEGA_ADMIN_ADDR="+admin)
	var output bytes.Buffer
	cmd.Stdout = &output
	cmd.Stderr = &output
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	for {
		select {
		case err := <-exited:
			return fmt.Errorf("the server exited before it was ready: %v\n%s", err, &output)
		case <-time.After(20 * time.Millisecond):
		}
		if reply, err := http.Get("http://" + admin + "/readyz"); err == nil {
			reply.Body.Close()
			if reply.StatusCode == http.StatusOK {
				break
			}
		}
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return <-exited
}
