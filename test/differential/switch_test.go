//go:build redis

package differential

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/prakashpandey/vegadb/internal/base/certs/authority"
	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
	"github.com/prakashpandey/vegadb/internal/testkit/realredis"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// deployment describes how to connect to the Redis or Valkey deployment being migrated, which is a
// single server or a cluster. It is passed to the ioredis writer as JSON.
type deployment struct {
	URL     string `json:"url"`
	CA      string `json:"ca,omitempty"` // CA, Cert and Key are paths of PEM files
	Cert    string `json:"cert,omitempty"`
	Key     string `json:"key,omitempty"`
	Cluster bool   `json:"cluster"`

	follow []string // arguments for vega-client follow
}

// followPermissions are the ACL permissions that docs/migrate.md lists for the user that
// vega-client follow logs in as.
const followPermissions = "+psync +replconf +ping +info +select +multi +exec +dump +pexpiretime +command +cluster +function|list +@read +client +config"

// deployments holds a start function for each kind of deployment that a migration must support.
var deployments = map[string]func(t *testing.T, program string) deployment{
	"plain": func(t *testing.T, program string) deployment {
		port := freePort(t)
		realredis.StartProgram(t, program, "--port", port)
		return withFollowURL(deployment{URL: "redis://127.0.0.1:" + port})
	},
	"password": func(t *testing.T, program string) deployment {
		port := freePort(t)
		realredis.StartProgram(t, program, "--port", port, "--requirepass", "secret")
		return withFollowURL(deployment{URL: "redis://:secret@127.0.0.1:" + port})
	},
	"user": func(t *testing.T, program string) deployment {
		port := freePort(t)
		users := "--user mover on >moves ~* " + followPermissions + " --user app on >writes ~* +@all --user default off"
		realredis.StartProgram(t, program, append([]string{"--port", port}, strings.Fields(users)...)...)
		return deployment{
			URL: "redis://app:writes@127.0.0.1:" + port, follow: []string{"redis://mover:moves@127.0.0.1:" + port},
		}
	},
	"tls": func(t *testing.T, program string) deployment {
		port := freePort(t)
		dir := t.TempDir()
		a, err := authority.Open(dir, time.Now())
		if err == nil {
			err = a.Node("old", nil)
		}
		if err == nil {
			err = a.Client("mover")
		}
		if err != nil {
			t.Fatal(err)
		}
		w := deployment{URL: "rediss://127.0.0.1:" + port, CA: filepath.Join(dir, "ca.crt"),
			Cert: filepath.Join(dir, "clients/mover.crt"), Key: filepath.Join(dir, "clients/mover.key")}
		realredis.StartProgram(t, program, "--tls-port", port, "--tls-cert-file", filepath.Join(dir, "old/server.crt"), "--tls-key-file", filepath.Join(dir, "old/server.key"),
			"--tls-ca-cert-file", w.CA, "--tls-auth-clients", "yes")
		w.follow = []string{w.URL, "--source-ca", w.CA, "--source-cert", w.Cert, "--source-key", w.Key}
		return w
	},
	"cluster": func(t *testing.T, program string) deployment {
		const primaries = 3
		var ports [primaries]string
		var nodes [primaries]*resptest.Client
		for i := range ports {
			ports[i] = freePort(t)
			realredis.StartProgram(t, program, "--port", ports[i], "--cluster-port", freePort(t), "--cluster-enabled", "yes", "--save", "")
			nodes[i] = resptest.Dial(t, "127.0.0.1:"+ports[i])
			nodes[i].Do("CLUSTER", "ADDSLOTSRANGE", fmt.Sprint(i*16384/primaries), fmt.Sprint((i+1)*16384/primaries-1))
			nodes[i].Do("CLUSTER", "SET-CONFIG-EPOCH", fmt.Sprint(i+1))
		}
		for i := range ports[1:] {
			info := nodes[i+1].Do("CLUSTER", "NODES")
			// Extract the cluster bus port from the node's address, "ip:port@busport[,hostname]".
			_, bus, _ := strings.Cut(info, "@")
			bus, _, _ = strings.Cut(bus, " ")
			bus, _, _ = strings.Cut(bus, ",")
			if reply := nodes[0].Do("CLUSTER", "MEET", "127.0.0.1", ports[i+1], bus); !strings.HasPrefix(reply, "+OK") {
				t.Fatalf("CLUSTER MEET = %q, want OK", reply)
			}
		}
		for _, n := range nodes {
			for info := ""; !strings.Contains(info, "cluster_state:ok") || !strings.Contains(info, fmt.Sprint("cluster_known_nodes:", primaries)); time.Sleep(50 * time.Millisecond) {
				info = n.Do("CLUSTER", "INFO")
			}
		}
		return withFollowURL(deployment{URL: "redis://127.0.0.1:" + ports[0], Cluster: true})
	},
}

// withFollowURL configures "vega-client follow" to use the same URL as the applications.
func withFollowURL(w deployment) deployment {
	w.follow = []string{w.URL}
	return w
}

// client connects with go-redis, as an application would.
func (w *deployment) client(t *testing.T) goredis.UniversalClient {
	o, err := goredis.ParseURL(w.URL)
	if err != nil {
		t.Fatal(err)
	}
	// Disable retries, which could apply an increment twice.
	o.MaxRetries = -1
	if w.CA != "" {
		ca, err := os.ReadFile(w.CA)
		if err != nil {
			t.Fatal(err)
		}
		pair, err := tls.LoadX509KeyPair(w.Cert, w.Key)
		if err != nil {
			t.Fatal(err)
		}
		o.TLSConfig.RootCAs = x509.NewCertPool()
		o.TLSConfig.Certificates = []tls.Certificate{pair}
		o.TLSConfig.RootCAs.AppendCertsFromPEM(ca)
	}
	if w.Cluster {
		return goredis.NewClusterClient(&goredis.ClusterOptions{Addrs: []string{o.Addr}})
	}
	return goredis.NewClient(o)
}

// TestSwitch_UnderLoadLosesNoWrite tests a live migration from Redis or Valkey. "vega-client
// follow" replicates the old deployment into VegaDB, and "follow --switch" then makes the old
// servers reject writes, which causes the clients to move to VegaDB.
//
// Throughout, go-redis and ioredis clients increment counters. Afterwards, the counters must add up
// to the number of acknowledged increments, and both clients must have switched in less than a
// second.
func TestSwitch_UnderLoadLosesNoWrite(t *testing.T) {
	for _, program := range servers() {
		for name, start := range deployments {
			t.Run(filepath.Base(filepath.Dir(filepath.Dir(program)))+"/"+name, func(t *testing.T) { switchUnderLoad(t, start(t, program)) })
		}
	}
}

// writerReport is a writer's final report: the number of acknowledged increments, and whether and
// how quickly the writer moved to VegaDB.
type writerReport struct {
	Written int64 `json:"written"`
	// Gap is the time, in milliseconds, between the first write acknowledged by the new server and
	// the write acknowledged before it.
	Gap   int64 `json:"gap"`
	Moved bool  `json:"moved"`
}

func switchUnderLoad(t *testing.T, old deployment) {
	ctx := t.Context()
	node := vegadbtest.Start(t)
	vega := goredis.NewClient(&goredis.Options{Addr: node.Addr(), MaxRetries: -1})
	defer vega.Close()

	// Start both writers. The ioredis writer runs until its standard input is closed, and then
	// prints a writerReport.
	js := exec.CommandContext(ctx, "node", "testdata/writer.cjs", marshal(t, old), "redis://"+node.Addr(), "ioredis")
	js.Env = append(os.Environ(), "NODE_PATH="+os.Getenv("MIGRATE_NODE_MODULES"))
	var out, errs bytes.Buffer
	js.Stdout = &out
	js.Stderr = &errs
	stdin, err := js.StdinPipe()
	if err == nil {
		err = js.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	var stop atomic.Bool
	counted := make(chan writerReport, 1)
	go func() { counted <- increment(t, old.client(t), vega, &stop) }()

	var followOutput bytes.Buffer
	follow := exec.CommandContext(ctx, clustertest.Client(t), append([]string{"follow", "--addr", node.Addr()}, old.follow...)...)
	follow.Stdout = &followOutput
	follow.Stderr = &followOutput
	if err := follow.Start(); err != nil {
		t.Fatal(err)
	}
	// Wait for the initial copy. Each source primary has one state key in VegaDB.
	states := 1
	if old.Cluster {
		states = 3
	}
	for begin := time.Now(); len(vega.Keys(ctx, "vegadb:follow:*").Val()) < states; time.Sleep(50 * time.Millisecond) {
		if time.Since(begin) > time.Minute {
			t.Fatalf("the initial copy did not finish within a minute: %s", followOutput.String())
		}
	}
	time.Sleep(2 * time.Second) // let the follower replicate some writes
	switchOutput, err := exec.CommandContext(ctx, clustertest.Client(t),
		append([]string{"follow", "--switch", "--addr", node.Addr()}, old.follow...)...).CombinedOutput()
	if err != nil {
		t.Fatalf("follow --switch failed with %v: %s\nthe follower printed:\n%s",
			err, switchOutput, followOutput.String())
	}
	t.Logf("%s", strings.SplitN(string(switchOutput), "\n", 2)[0])
	time.Sleep(time.Second) // let the clients write to VegaDB
	stop.Store(true)
	stdin.Close()
	reports := []writerReport{<-counted, {}}
	if err := js.Wait(); err != nil {
		t.Fatalf("the ioredis writer failed: %v: %s", err, errs.String())
	}
	if err := json.Unmarshal(out.Bytes(), &reports[1]); err != nil {
		t.Fatal(err)
	}
	for i, prefix := range []string{"go-redis", "ioredis"} {
		sum := int64(0)
		for _, key := range vega.Keys(ctx, prefix+":*").Val() {
			n, err := vega.Get(ctx, key).Int64()
			if err != nil {
				t.Error(err)
			}
			sum += n
		}
		w := reports[i]
		t.Logf("%s: %d increments, the switch took %d ms", prefix, w.Written, w.Gap)
		if sum != w.Written || !w.Moved || w.Gap >= 1000 {
			t.Errorf("%s: the counters add up to %d and the writer reported %+v; want equal counts and a "+
				"switch within 1000 ms", prefix, sum, w)
		}
	}
}

func marshal(t *testing.T, v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// increment increments counters with go-redis until stop is set. It writes to the old server until
// that server rejects writes, and then switches to next.
func increment(t *testing.T, old, next goredis.UniversalClient, stop *atomic.Bool) (w writerReport) {
	defer old.Close()
	var mu sync.Mutex // guards w, last and arrived
	last := time.Now()
	arrived := false
	var wg sync.WaitGroup
	for loop := range 8 {
		wg.Go(func() {
			client := old
			for i := 0; !stop.Load(); i++ {
				err := client.Incr(context.Background(), fmt.Sprintf("go-redis:%d:%d", loop, i%100)).Err()
				mu.Lock()
				switch {
				case err == nil:
					w.Written++
					if client == next && !arrived {
						arrived = true
						w.Gap = time.Since(last).Milliseconds()
					}
					last = time.Now()
				// After the switch, the old server rejects every write with NOREPLICAS.
				case client == old && strings.HasPrefix(err.Error(), "NOREPLICAS"):
					client = next
					w.Moved = true
				default:
					t.Errorf("INCR with go-redis failed: %v", err)
					stop.Store(true)
				}
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	return w
}
