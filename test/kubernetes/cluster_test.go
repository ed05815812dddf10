package kubernetes

import (
	"context"
	"crypto/tls"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// The test in this file runs the manifests in packaging/kubernetes without Kubernetes. A pod is
// simulated by a process with the manifest's arguments in its own network namespace, and a network
// connects the pods and provides their DNS names. A pod's start method assigns it a new IP address,
// stop sends SIGTERM, and exec runs a command as "kubectl exec" would. m.set is the StatefulSet,
// and m.backup is the backup CronJob.

func TestMain(m *testing.M) { os.Exit(clustertest.Main(m)) }

// waitLimit is the timeout for each wait. It is reached only if the test fails.
const waitLimit = 3 * time.Minute

// The test takes the pods through their life cycle: initial startup, a rolling update, a restart of
// all pods with new addresses, the loss of a volume, and a backup job. The cluster must keep its
// members and its data throughout.
func TestPods_FormAClusterThatSurvivesPodReplacement(t *testing.T) {
	m := readManifests(t)
	net := newNetwork(t)
	net.writeSecrets()
	var pods []*pod
	for i := range int(*m.set.Spec.Replicas) {
		pods = append(pods, net.add(fmt.Sprint("vega-", i), m.set.Spec.Template.Spec))
	}
	startAll := func() {
		for _, i := range rand.Perm(len(pods)) {
			pods[i].start()
		}
		for _, p := range pods {
			p.waitReady()
		}
	}
	awaitHealthy := func() {
		pods[0].exec("vega-client", "cluster", "status", "--wait", "--within", waitLimit.String())
	}
	// check verifies that every pod serves the key and is a member of the cluster.
	check := func(when string) {
		t.Helper()
		nodes := pods[0].exec("vega-client", "cluster", "nodes")
		for _, p := range pods {
			if got := p.exec("vega-client", "get", "key"); !strings.HasPrefix(got, "value") {
				t.Fatalf(`%s: get key on %s = %q, want "value"`, when, p.name, got)
			}
			if !strings.Contains(nodes, p.name+".vega-nodes.") {
				t.Fatalf("%s: %s is not a member of the cluster:\n%s", when, p.name, nodes)
			}
		}
		t.Log(when)
	}

	startAll()
	// A new cluster does not accept writes until its replicas are in place.
	awaitHealthy()
	pods[0].exec("vega-server", "health")
	pods[0].exec("vega-client", "set", "key", "value")
	check("after startup")

	for i := len(pods) - 1; i >= 0; i-- { // a rolling update, from the last pod to the first
		pods[i].stop()
		pods[i].start()
		pods[i].waitReady()
		awaitHealthy()
	}
	check("after a rolling update")

	for _, p := range pods {
		p.stop()
	}
	startAll()
	check("after all pods were recreated with new addresses")

	// Delete one pod's data. The pod returns as a new node, which must replace the old one without
	// help from an operator.
	old := pods[1].nodeID()
	pods[1].stop()
	net.must(os.RemoveAll(pods[1].volume("data")))
	pods[1].start()
	pods[1].waitReady()
	suite.Eventually(t, "the new node has replaced the old one", func() bool {
		return !strings.Contains(pods[0].exec("vega-client", "--json", "cluster", "nodes"), old)
	})
	awaitHealthy()
	check("after a pod lost its volume")

	// Run the backup CronJob's pod once. The backup that it writes must pass verification.
	backup := net.add("backup", m.backup.Spec.JobTemplate.Spec.Template.Spec)
	backup.start()
	if err := backup.program.Wait(); err != nil {
		t.Fatalf("the backup job failed: %v", err)
	}
	backups, err := os.ReadDir(backup.volume("backups"))
	net.must(err)
	for _, b := range backups {
		if b.IsDir() {
			backup.exec("vega-client", "backup", "verify", "/backups/"+b.Name())
			return
		}
	}
	t.Error("the backup job did not create a backup directory")
}

// waitReady polls the pod's readiness probe until it succeeds, as the kubelet would.
func (p *pod) waitReady() {
	p.net.t.Helper()
	probe := p.spec.Containers[0].ReadinessProbe.HTTPGet
	var port int32
	for _, c := range p.spec.Containers[0].Ports {
		if c.Name == probe.Port.StrVal {
			port = c.ContainerPort
		}
	}
	ctx, cancel := context.WithTimeout(p.net.t.Context(), waitLimit)
	defer cancel()
	// The kubelet does not verify the certificate.
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	url := fmt.Sprintf("%s://%s:%d%s", probe.Scheme, p.address, port, probe.Path)
	err := clustertest.Poll(ctx, func() error {
		if p.program.Ended() {
			return clustertest.Stop(fmt.Errorf("the process has exited"))
		}
		reply, err := (&http.Client{Timeout: time.Second, Transport: transport}).Get(url)
		if err != nil {
			return err
		}
		reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			return fmt.Errorf("%s", reply.Status)
		}
		return nil
	})
	if err != nil {
		p.net.t.Fatalf("%s is not ready: %v", p.name, err)
	}
}

// nodeID returns the ID of the node that runs in the pod. It reads the ID from the file named VEGA
// in the node's data directory.
func (p *pod) nodeID() string {
	text, err := os.ReadFile(filepath.Join(p.volume("data"), "VEGA"))
	p.net.must(err)
	for line := range strings.Lines(string(text)) {
		if id, ok := strings.CutPrefix(strings.TrimSpace(line), "node "); ok {
			return id
		}
	}
	p.net.t.Fatalf("the VEGA file of %s contains no node ID", p.name)
	return ""
}

// writeSecrets creates the files of the Secret, following the instructions in docs/security.md.
func (n *network) writeSecrets() {
	certs := filepath.Join(n.dir, "certs")
	secrets := filepath.Join(n.dir, "secrets")
	server := clustertest.Server(n.t)
	output, err := exec.Command(server, "certs", certs, "vega=vega,vega.vegadb.svc,*.vega-nodes.vegadb.svc").CombinedOutput()
	if err != nil {
		n.t.Fatalf("vega-server certs failed: %v\n%s", err, output)
	}
	n.must(os.Rename(filepath.Join(certs, "vega"), secrets))
	n.must(os.Rename(filepath.Join(certs, "ca.crt"), filepath.Join(secrets, "ca.crt")))
	hash := exec.Command(server, "hash-password")
	hash.Stdin = strings.NewReader("secret\n")
	hashed, err := hash.Output()
	n.must(err)
	n.must(os.WriteFile(filepath.Join(secrets, "users.acl"),
		[]byte("user default off\nuser ops on ~* &* +@all "+string(hashed)), 0o600))
	n.must(os.WriteFile(filepath.Join(secrets, "ops.password"), []byte("secret\n"), 0o600))
}
