//go:build integration || long

package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"
)

func TestParseURL_ReturnsTheOptions(t *testing.T) {
	o, err := ParseURL("vega://ann:p%40ss%2Fword@10.0.0.1,db.example:9000,[::1],[::2]:7/?timeout=500ms&dial_timeout=2s&connections=3&client_name=shop" +
		"&zone=a&max_in_flight=10&max_in_flight_bytes=1000&no_sessions=true&tls=true&tls_server_name=db&skip_verify=1")
	if err != nil {
		t.Fatal(err)
	}
	if got := strings.Join(o.Addresses, " "); got != "10.0.0.1:8342 db.example:9000 [::1]:8342 [::2]:7" {
		t.Errorf("Addresses = %s, want the four addresses from the URL, with 8342 as the default port", got)
	}
	if o.Username != "ann" || o.Password != "p@ss/word" || o.Name != "shop" || o.Zone != "a" || o.Connections != 3 || !o.NoSessions ||
		o.Timeout != 500*time.Millisecond || o.DialTimeout != 2*time.Second || o.MaxInFlight != 10 || o.MaxInFlightBytes != 1000 {
		t.Errorf("ParseURL() = %+v, want an option set for every URL parameter", o)
	}
	if o.TLS == nil || o.TLS.ServerName != "db" || !o.TLS.InsecureSkipVerify {
		t.Errorf(`TLS = %+v, want ServerName "db" and InsecureSkipVerify`, o.TLS)
	}
	if o, err = ParseURL("vega://localhost"); err != nil || o.TLS != nil || o.Username != "" || len(o.Addresses) != 1 {
		t.Errorf("ParseURL() = %+v, %v, want one address without TLS or a user", o, err)
	}
}

// Each expected string lists the addresses, the database number, "user:password", and whether TLS
// is enabled.
func TestParseURL_AcceptsRedisURLs(t *testing.T) {
	for url, want := range map[string]string{
		"redis://db":                "[db:6379] 0 : false",
		"redis://:pw@db:8342/3":     "[db:8342] 3 :pw false",
		"rediss://ann:pw@db/?db=15": "[db:6379] 15 ann:pw true",
		"redis://db/65535":          "[db:6379] 65535 : false",
		"vega://a,b/2?tls=true":     "[a:8342 b:8342] 2 : true",
	} {
		o, err := ParseURL(url)
		got := fmt.Sprintf("%v %d %s:%s %v", o.Addresses, o.Database, o.Username, o.Password, o.TLS != nil)
		if err != nil || got != want {
			t.Errorf("ParseURL(%s) = %s, %v; want %s", url, got, err, want)
		}
	}
}

// Each invalid URL maps to a substring that its error must contain. Errors end up in logs, so they
// must never include the password, even if the URL is too malformed to tell which part is the
// password.
func TestParseURL_ErrorsAreSpecificAndOmitThePassword(t *testing.T) {
	const secret = "s3cr3t"
	for url, want := range map[string]string{
		"rediss://ann:s3cr3t@db?tls=false": "contradicts",
		"http://ann:s3cr3t@db":             "vega://",
		"vega://":                          "address 1",
		// Without an @, the password is in the position of a port, and must still not be quoted.
		"vega://ann:s3cr3t":         "address 1",
		"vega://ann:s3cr3t@":        "address 1",
		"vega://ann:s3cr3t@db:port": "address 1",
		"vega://ann:s3cr3t@db,:1":   "address 2",
		// An unescaped /, ?, # or % in a password must produce advice on how to escape it.
		"vega://ann:x/s3cr3t@db":   "%2F",
		"vega://ann:x?s3cr3t=1@db": "%2F",
		"vega://ann:x#s3cr3t@db":   "%2F",
		"vega://ann:s3cr3t%zz@db":  "%25",
		// Databases are numbered from 0 to 65535.
		"vega://ann:s3cr3t@db/65536":       "database",
		"vega://ann:s3cr3t@db?pool_size=3": `no parameter "pool_size"`,
		// A duration needs a unit.
		"vega://ann:s3cr3t@db?timeout=5":                   "timeout",
		"vega://ann:s3cr3t@db?zone=a&zone=b":               "twice",
		"vega://ann:s3cr3t@db/3?db=5":                      "different databases",
		"vega://ann:s3cr3t@db?tls=maybe":                   "tls",
		"vega://ann:s3cr3t@db?tls=false&tls_server_name=x": "contradicts",
		"vega://ann:s3cr3t@db?tls_ca=/nowhere":             "/nowhere",
		"vega://ann:s3cr3t@db?tls_cert=/nowhere":           "tls_cert",
	} {
		_, err := ParseURL(url)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("ParseURL(%s) error = %v, want an error that contains %s and omits the password", url, err, want)
		}
	}
}

// FuzzParseURL checks that a URL accepted by ParseURL yields valid options, apart from an
// out-of-range connection count.
func FuzzParseURL(f *testing.F) {
	f.Add("vega://ann:pw@db:1,[::1]?tls=true&timeout=1s")
	f.Fuzz(func(t *testing.T, url string) {
		if strings.Contains(url, "tls_") { // these parameters can read files
			return
		}
		if o, err := ParseURL(url); err == nil {
			// Open dials only after it has validated the options.
			o.Connections = 1
			o.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
			if _, err := Open(t.Context(), o); !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrTimeout) {
				t.Errorf("ParseURL(%q) succeeded, but the options are invalid: %v", url, err)
			}
		}
	})
}
