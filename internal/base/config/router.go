package config

import (
	"cmp"
	"errors"
	"net"
	"slices"
	"time"
)

// RouterEnvPrefix is the prefix of vega-router's environment variables.
const RouterEnvPrefix = "VEGA_ROUTER_"

// Router holds the settings of vega-router, a proxy that stores no data and forwards its clients'
// requests to the nodes of a cluster.
type Router struct {
	// Front holds the client-facing settings, which a router shares with a server. Only the fields
	// that have a row in frontRows are used.
	Front Server

	// How to connect to the cluster.
	Cluster             string // comma-separated host:port addresses
	ClusterUser         string
	ClusterPasswordFile string
	ClusterTLS          bool
	ClusterTLSCA        string
	ClusterTLSCert      string
	ClusterTLSKey       string
	ClusterTLSName      string
	ClusterConnections  int // per node

	RequestTimeout time.Duration
	MaxRequests    int // limit on in-flight requests across all connections
}

// DefaultRouter returns the default settings for a router. They are valid once Cluster has been
// set.
func DefaultRouter() Router {
	r := Router{Front: Default(), ClusterConnections: 2, RequestTimeout: 5 * time.Second, MaxRequests: 16384}
	r.Front.ReadConsistency = "" // a router leaves the default level to the nodes
	r.Front.Addr = "127.0.0.1:8350"
	r.Front.AdminAddr = "127.0.0.1:8351"
	return r
}

// Addresses returns the addresses in Cluster.
func (r *Router) Addresses() []string { return splitList(r.Cluster) }

const groupCluster = "Cluster"

// RouterTable returns the settings table for vega-router.
func RouterTable() *Table[Router] {
	return &Table[Router]{
		Program: "vega-router", EnvPrefix: RouterEnvPrefix,
		Groups:   []string{groupCluster, groupListen, groupSecurity, groupLimits, groupProcess},
		Rows:     slices.Concat(group(groupCluster, clusterSettings), frontRows()),
		defaults: DefaultRouter, validate: (*Router).Validate,
	}
}

// clusterSettings returns the settings that control how the router connects to the cluster. The
// returned rows store their values in r.
func clusterSettings(r *Router) []*SettingOf[Router] {
	return []*SettingOf[Router]{
		{
			Name: "cluster", Example: "10.0.0.1:8342,10.0.0.2:8342",
			Help: "Comma-separated addresses of one or more nodes. The router discovers the other " +
				"nodes through them",
			Detail: "This is the only required setting.",
			value:  stringValue{&r.Cluster, "host:port,…"},
		},
		{
			Name: "cluster-user", Example: "router",
			Help: "User name that the router uses to log in to the nodes",
			Detail: "The user must be an administrator, because the router uses this login to fetch the " +
				"cluster's users. The router's clients can never have more permissions than this user.",
			value: stringValue{&r.ClusterUser, "name"},
		},
		{
			Name: "cluster-password-file", Example: "/etc/vegadb/router.password",
			Help:   "File whose first line is the password for cluster-user",
			Detail: "The password cannot be passed as a flag, because other users on the machine could see it.",
			value:  stringValue{&r.ClusterPasswordFile, "file"},
		},
		{
			Name: "cluster-tls", Example: "true",
			Help:  "Connect to the nodes with TLS, trusting the system's certificate authorities",
			value: boolValue{&r.ClusterTLS},
		},
		{
			Name: "cluster-tls-ca", Example: "/etc/vegadb/nodes.crt",
			Help:  "PEM file with the CA certificates used to verify the nodes. Setting it enables TLS to the nodes",
			value: stringValue{&r.ClusterTLSCA, "file"},
		},
		{
			Name: "cluster-tls-cert", Example: "/etc/vegadb/router.crt",
			Help:  "PEM certificate that the router presents to the nodes",
			value: stringValue{&r.ClusterTLSCert, "file"},
		},
		{
			Name: "cluster-tls-key", Example: "/etc/vegadb/router.key",
			Help:  "PEM private key for cluster-tls-cert",
			value: stringValue{&r.ClusterTLSKey, "file"},
		},
		{
			Name: "cluster-tls-server-name", Example: "db.example.com",
			Help:  "Name to expect in the nodes' certificates, if it differs from their host names",
			value: stringValue{&r.ClusterTLSName, "name"},
		},
		{
			Name: "cluster-connections", Example: "4",
			Help:   "Number of connections to each node. All clients share these connections",
			Detail: "A small number works best, because requests on a connection are sent in batches.",
			value:  intValue(&r.ClusterConnections, 1, 16),
		},
		{
			Name: "request-timeout", Example: "2s",
			Help: "Timeout, including retries, for requests that do not carry their own deadline",
			Detail: "RESP requests never carry a deadline, while native requests may. If a write times " +
				"out, the client receives an error saying that its outcome is unknown.",
			value: durationValue(&r.RequestTimeout, 10*time.Millisecond, 10*time.Minute),
		},
		{
			Name: "max-requests", Example: "10000",
			Help: "Maximum number of in-flight requests to the cluster, across all connections",
			Detail: "When the limit is reached, the router applies backpressure: it stops reading from " +
				"clients until some requests complete.",
			value: intValue(&r.MaxRequests, 1, 10_000_000),
		},
	}
}

// frontRows returns the settings that a router shares with a server, bound to Router.Front.
func frontRows() []*SettingOf[Router] {
	names := []string{
		"addr", "tls-addr", "admin-addr", "allow-no-auth",
		"auth-failures-per-minute", "tls-cert", "tls-key", "tls-optional",
		"tls-client-ca", "tls-min-version", "debug-endpoints",
		"max-value-bytes", "max-connections", "max-connections-per-address", "max-query-bytes", "max-pipeline-bytes",
		"output-limit", "buffer-limit", "handshake-timeout", "frame-timeout", "write-timeout", "idle-timeout",
		"log-format", "log-level", "shutdown-timeout",
	}
	// These help texts replace the server's.
	helpOverrides := map[string]string{
		"max-pipeline-bytes": "Maximum total size of one connection's in-flight requests",
	}
	var rows []*SettingOf[Router]
	for _, name := range names {
		s := Lookup(name)
		row := &SettingOf[Router]{
			Name: s.Name, Redis: s.Redis, Group: s.Group,
			Help:    cmp.Or(helpOverrides[name], s.Help),
			Example: s.Example,
			bind:    func(r *Router) value { return s.bind(&r.Front) },
		}
		if row.Group == groupData {
			row.Group = groupLimits
		}
		rows = append(rows, row)
	}
	return rows
}

// Validate checks that each setting is within its range and that the settings are consistent with
// each other. The error is a single line that names the setting and explains how to fix it.
func (r *Router) Validate() error {
	err := cmp.Or(
		RouterTable().checkRows(r),
		r.Front.checkExposure(r.ClusterUser != "", "--cluster-user and create users in the cluster"),
		r.Front.checkFront(),
	)
	if err != nil {
		return err
	}
	addresses := r.Addresses()
	if len(addresses) == 0 {
		return invalid("cluster", "must not be empty: specify at least one node with --cluster host:port")
	}
	for _, a := range addresses {
		if _, _, err := net.SplitHostPort(a); err != nil {
			return invalid("cluster", "%q is not host:port", excerpt(a))
		}
	}
	switch {
	case (r.ClusterUser == "") != (r.ClusterPasswordFile == ""):
		return errors.New("cluster-user and cluster-password-file: set both or neither")
	case (r.ClusterTLSCert == "") != (r.ClusterTLSKey == ""):
		return errors.New("cluster-tls-cert and cluster-tls-key: set both or neither")
	case !r.UsesTLS() && (r.ClusterTLSCert != "" || r.ClusterTLSName != ""):
		return errors.New("cluster-tls-cert and cluster-tls-server-name: require cluster-tls or cluster-tls-ca")
	}
	return nil
}

// UsesTLS reports whether the router connects to the nodes with TLS.
func (r *Router) UsesTLS() bool { return r.ClusterTLS || r.ClusterTLSCA != "" }
