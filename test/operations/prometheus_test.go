//go:build operations

package operations

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// A player runs the commands from the operations guides on simulated machines, each of which is a
// directory on this host. p.w.root(operator) is the directory of the operator's machine, and p.run
// runs a shell command there. p.w.subnets maps the IP addresses in the guides to the simulated
// ones, and OPS_ADDRESS is a loopback address chosen for this test run.

// scrape checks the monitoring guide. It starts a real Prometheus with the configuration that the
// guide's commands have prepared, changing only the targets' subnet and the scrape interval.
// Prometheus must collect metrics from all three nodes, and the user that it logs in as must not be
// allowed to read keys.
func (p *player) scrape() {
	dir := filepath.Join(p.w.root(operator), "home/monitoring")
	file := filepath.Join(dir, "prometheus.yml")
	text, err := os.ReadFile(file)
	p.w.must(err)
	config := strings.ReplaceAll(p.w.subnets.Replace(string(text)), "15s", "2s")
	p.w.must(os.WriteFile(file, []byte(config), 0o600))

	log, err := os.Create(filepath.Join(dir, "log"))
	p.w.must(err)
	defer log.Close()
	addr := os.Getenv("OPS_ADDRESS") + ":9090"
	prometheus, err := clustertest.StartProgram([]string{
		"prometheus", "--config.file", file, "--web.listen-address", addr,
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--log.level", "debug",
	}, nil, log)
	p.w.must(err)
	defer prometheus.Wait()
	defer prometheus.Signal(syscall.SIGKILL)

	ctx, cancel := context.WithTimeout(p.t.Context(), waitLimit)
	defer cancel()
	// Count the targets that are up and also export VegaDB's own metrics. promtool prints the
	// result as "{} => 3 @[time]".
	const query = `count(up{job="vegadb"} == 1 and on (instance) vegadb_node_info)`
	err = clustertest.Poll(ctx, func() error {
		output, err := exec.Command("promtool", "query", "instant", "http://"+addr, query).CombinedOutput()
		if !strings.Contains(string(output), "=> 3 @") {
			return fmt.Errorf("query %s returned %s (error: %v), want 3", query, output, err)
		}
		return nil
	})
	if err != nil {
		logTail, _ := exec.Command("tail", log.Name()).Output()
		p.t.Errorf("Prometheus did not scrape all three nodes: %v\n%s", err, logTail)
	}

	output, err := p.run(operator, "VEGA_PASSWORD_FILE=prometheus.password vega-client --user prometheus get key-1")
	if err == nil || !strings.Contains(output, "NOPERM") {
		p.t.Errorf("GET as user prometheus returned %v, want NOPERM; output:\n%s", err, output)
	}
}
