package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// These tests cover the settings of vega-router, a proxy that forwards client requests to a
// cluster. RouterTable has one row per setting, and each row includes a non-default Example value.
// The client-facing settings are shared with the server and stored in Router.Front.
//
// Among the helpers from other files, loadSettings(table, args, env, readFile) resolves the
// settings as the binary does at startup, fakeFiles serves files from memory, and golden compares
// text with a checked-in file.

func TestRouter_DefaultsNeedOnlyTheCluster(t *testing.T) {
	r := DefaultRouter()
	if err := r.Validate(); err == nil || !strings.Contains(err.Error(), "--cluster") {
		t.Errorf("Validate() without a cluster = %v, want an error that mentions --cluster", err)
	}
	got, err := loadSettings(RouterTable(), []string{"--cluster", "a:1, b:2,"}, nil, fakeFiles(nil))
	if err != nil {
		t.Fatal(err)
	}
	if a := got.Addresses(); len(a) != 2 || a[0] != "a:1" || a[1] != "b:2" {
		t.Errorf("Addresses() = %q, want a:1 and b:2", a)
	}
}

// routerRequiredWith lists, for each setting, the other flags that must be set for its example to
// be valid.
var routerRequiredWith = map[string][]string{
	"tls-cert":                {"--tls-key=k"},
	"tls-key":                 {"--tls-cert=c"},
	"tls-addr":                {"--tls-cert=c", "--tls-key=k"},
	"tls-optional":            {"--tls-cert=c", "--tls-key=k"},
	"tls-client-ca":           {"--tls-cert=c", "--tls-key=k"},
	"output-limit":            {"--max-value-bytes=1MiB"},
	"cluster-user":            {"--cluster-password-file=p"},
	"cluster-password-file":   {"--cluster-user=u"},
	"cluster-tls-cert":        {"--cluster-tls-key=k", "--cluster-tls"},
	"cluster-tls-key":         {"--cluster-tls-cert=c", "--cluster-tls"},
	"cluster-tls-server-name": {"--cluster-tls"},
}

func TestRouter_EverySettingWorksAsFlagVariableAndFileKey(t *testing.T) {
	table := RouterTable()
	defaults := DefaultRouter()
	for _, s := range table.Rows {
		if s.Get(&defaults) == s.Example {
			t.Errorf("the example for %s equals its default, want a different value", s.Name)
		}
		args := routerRequiredWith[s.Name]
		if s.Name != "cluster" {
			args = append(args, "--cluster=n:1")
		}
		// The result of using a flag is the reference for the environment variable and the file.
		want, err := loadSettings(table, append(args, "--"+s.Name+"="+s.Example), nil, fakeFiles(nil))
		if err != nil {
			t.Errorf("setting %s by flag failed: %v", s.Name, err)
			continue
		}
		if want == defaults {
			t.Errorf("setting %s by flag had no effect", s.Name)
		}
		byEnv, err := loadSettings(table, args, []string{"VEGA_ROUTER_" +
			strings.ToUpper(strings.ReplaceAll(s.Name, "-", "_")) + "=" + s.Example}, fakeFiles(nil))
		if err != nil || byEnv != want {
			t.Errorf("setting %s by environment variable (error: %v):\n got %+v\nwant %+v", s.Name, err, byEnv, want)
		}
		text := strings.Replace(table.FileText(&want, nil), hiddenPassword, `"`+s.Example+`"`, 1)
		byFile, err := loadSettings(table, []string{"--config=f"}, nil, fakeFiles(map[string]string{"f": text}))
		if err != nil || byFile != want {
			t.Errorf("setting %s by file (error: %v):\n got %+v\nwant %+v", s.Name, err, byFile, want)
		}
	}
}

func TestRouter_ErrorsAreOneLineAndNameTheMistake(t *testing.T) {
	for _, tc := range []struct {
		name string
		args []string
		env  []string
		want string
	}{
		// Each row holds a name, the flags, the environment, and a substring of the expected error.
		{"address", []string{"--cluster=a"}, nil, `cluster: "a" is not host:port`},
		{"half a login", []string{"--cluster=a:1", "--cluster-user=u"}, nil, "cluster-password-file"},
		{"half a pair", []string{"--cluster=a:1", "--cluster-tls", "--cluster-tls-cert=c"}, nil, "cluster-tls-key"},
		{"a certificate without TLS", []string{"--cluster=a:1", "--cluster-tls-cert=c", "--cluster-tls-key=k"}, nil, "cluster-tls-ca"},
		{"exposed", []string{"--cluster=a:1", "--addr=:8350"}, nil, "--allow-no-auth"},
		{"a server's setting", []string{"--cluster=a:1", "--data-dir=x"}, nil, "unknown flag --data-dir"},
		{"unknown variable", nil, []string{"VEGA_ROUTER_CLUSTR=a:1"}, "VEGA_ROUTER_CLUSTER"},
		{"output smaller than a value", []string{"--cluster=a:1", "--output-limit=1MiB"}, nil, "output-limit"},
	} {
		_, err := loadSettings(RouterTable(), tc.args, tc.env, fakeFiles(nil))
		if err == nil || !strings.Contains(err.Error(), tc.want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: error = %v, want a single line containing %q", tc.name, err, tc.want)
		}
	}
}

func TestRouter_ServerAndRouterLeaveEachOthersVariablesAlone(t *testing.T) {
	if _, err := loadSettings(ServerTable(), nil, []string{"VEGA_ROUTER_CLUSTER=a:1", "VEGA_ROUTER_NONSENSE=1"},
		fakeFiles(nil)); err != nil {
		t.Errorf("loading the server's settings with router variables failed: %v", err)
	}
	// The router must ignore the server's VEGA_ADDR, and the SERVICE_HOST and PORT variables that
	// Kubernetes sets.
	env := []string{"VEGA_ADDR=1", "VEGA_ROUTER_CLUSTER=a:1", "VEGA_ROUTER_SERVICE_HOST=10.0.0.1", "VEGA_ROUTER_PORT=tcp://10.0.0.1:8350"}
	if r, err := loadSettings(RouterTable(), nil, env, fakeFiles(nil)); err != nil ||
		r.Cluster != "a:1" || r.Front.Addr != "127.0.0.1:8350" {
		t.Errorf("loading the router's settings returned error %v and %+v, want only "+
			"VEGA_ROUTER_CLUSTER to apply", err, r)
	}
}

func TestRouter_NoRouterSettingHoldsASecret(t *testing.T) {
	for _, s := range RouterTable().Rows {
		for _, word := range []string{"password", "secret", "token"} {
			if strings.Contains(s.Name, word) && !strings.HasSuffix(s.Name, "-file") {
				t.Errorf("%s appears to hold a secret, which CONFIG GET would reveal", s.Name)
			}
		}
	}
}

func TestRouter_ParametersUseRedisFormatForRedisNames(t *testing.T) {
	r := DefaultRouter()
	got := map[string]string{}
	for _, p := range RouterTable().Parameters(&r, func(string) bool { return true }) {
		if _, duplicate := got[p.Name]; duplicate {
			t.Errorf("%s is listed twice", p.Name)
		}
		got[p.Name] = p.Value
	}
	for name, want := range map[string]string{"maxclients": "10000", "max-connections": "10000", "timeout": "0", "request-timeout": "5s"} {
		if got[name] != want {
			t.Errorf("%s = %q, want %q", name, got[name], want)
		}
	}
}

// The part of docs/router.md between two markers is generated from the settings table. Run the test
// with -update to rewrite it.
func TestRouters_DocumentationMatchesSettingsTable(t *testing.T) {
	const begin, end = "<!-- settings:begin, written by go test ./internal/base/config -update -->\n", "<!-- settings:end -->"
	path := filepath.Join("..", "..", "..", "docs", "router.md")
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(text), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		t.Fatalf("%s is missing the settings:begin or settings:end marker", path)
	}
	table := RouterTable()
	// Only the router's own settings get a table. The shared settings are listed by name.
	table.Groups = []string{groupCluster}
	var shared []string
	for _, s := range frontRows() {
		shared = append(shared, "`"+s.Name+"`")
	}
	sharedSection := "\n### Clients and the process\n" +
		"\nThe following settings work [the same way as on a server](configuration.md): " + strings.Join(shared,
		", ") + ".\n\n"
	golden(t, path, before+begin+table.markdown("###")+sharedSection+end+after)
}

func TestRouters_HelpMatchesGoldenFile(t *testing.T) {
	main, others := RouterTable().Help()
	golden(t, filepath.Join("testdata", "router-help.golden"), main+others)
}
