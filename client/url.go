package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/pemfile"
)

// schemes maps each supported URL scheme to its default port and to whether it implies TLS. It must
// not be modified.
var schemes = map[string]struct {
	port string
	tls  bool
}{
	"vega":  {"8342", false},
	"redis": {"6379", false}, "rediss": {"6379", true},
	"valkey": {"6379", false}, "valkeys": {"6379", true},
}

// ParseURL parses a connection URL into [Options]. The URL has one of the following forms, in which
// everything except the scheme and one host is optional:
//
//	vega://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE?timeout=2s&tls=true
//	redis://:PASSWORD@HOST:PORT/3
//
// The default port is 8342 for vega://, and the customary 6379 for redis:// and valkey://. The
// schemes rediss:// and valkeys:// also enable TLS. Special characters in the user name or password
// must be percent-encoded, such as %2F for "/" and %40 for "@".
//
// The following query parameters are supported:
//
//	db                   Options.Database; an alternative to the number in the path
//	client_name          Options.Name
//	connections          Options.Connections
//	timeout              Options.Timeout, such as 500ms; 0 means the default, and -1s no limit
//	dial_timeout         Options.DialTimeout
//	max_in_flight        Options.MaxInFlight
//	max_in_flight_bytes  Options.MaxInFlightBytes
//	zone                 Options.Zone
//	no_sessions          Options.NoSessions (true or false)
//	tls                  whether to use TLS (true or false)
//	tls_ca               PEM file of CA certificates to trust instead of the system's
//	tls_cert, tls_key    PEM files containing the client's certificate and private key
//	tls_server_name      name to verify in the server's certificate; defaults to the host
//	skip_verify          if true, do not verify the server's certificate; for tests only
//
// The parameters tls_ca, tls_cert, tls_key, tls_server_name and skip_verify imply tls=true.
// ParseURL reads any certificate files immediately.
//
// ParseURL returns an error if a parameter is unknown, invalid or given more than once. Error
// messages never include the password.
func ParseURL(text string) (Options, error) {
	var o Options
	name, rest, _ := strings.Cut(text, "://")
	scheme, ok := schemes[name]
	if !ok {
		return o, errURL("it must begin with vega://, redis:// or rediss://")
	}
	authority := rest
	path := ""
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		authority = rest[:end]
		path = rest[end:]
	}
	if strings.Contains(path, "@") { // an unescaped / ? or # in the password ended the authority early
		return o, errURL("encode the characters / ? # in the user name and password as %%2F %%3F %%23, and " +
			"@ in parameters as %%40")
	}
	if at := strings.LastIndexByte(authority, '@'); at >= 0 {
		if err := o.setUser(authority[:at]); err != nil {
			return o, err
		}
		authority = authority[at+1:]
	}
	if err := o.setAddresses(authority, scheme.port); err != nil {
		return o, err
	}
	path, parameters, _ := strings.Cut(path, "?")
	number := strings.TrimPrefix(path, "/")
	if number != "" {
		if err := o.setDatabase(number); err != nil {
			return o, errURL("invalid path: %w, and parameters must follow a ?", err)
		}
	}
	values, err := url.ParseQuery(parameters)
	if err != nil {
		return o, errURL("the query string is malformed")
	}
	if number != "" && values.Has("db") && values.Get("db") != number {
		return o, errURL("the path and the parameter db name different databases")
	}
	err = o.setParameters(values, scheme.tls)
	return o, err
}

// errURL returns an error for ParseURL. It wraps the reason, so that vega-client can print the
// reason without the prefix.
func errURL(format string, args ...any) error {
	return fmt.Errorf("vegadb: invalid URL: %w", fmt.Errorf(format, args...))
}

// setUser parses the percent-encoded USER:PASSWORD part of a URL.
func (o *Options) setUser(info string) error {
	user, password, _ := strings.Cut(info, ":")
	var err1, err2 error
	o.Username, err1 = url.PathUnescape(user)
	o.Password, err2 = url.PathUnescape(password)
	if err1 != nil || err2 != nil {
		return errURL("encode the character %% in the user name and password as %%25")
	}
	return nil
}

// setAddresses parses a comma-separated list of addresses, adding defaultPort to those without a
// port.
func (o *Options) setAddresses(list, defaultPort string) error {
	for i, address := range strings.Split(list, ",") {
		// An IPv6 address without a port, such as "[::1]", contains colons but ends with a bracket.
		if !strings.Contains(address, ":") || strings.HasSuffix(address, "]") {
			address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
		}
		host, port, err := net.SplitHostPort(address)
		if _, portErr := strconv.ParseUint(port, 10, 16); err != nil || portErr != nil || host == "" {
			// Do not include the address in the error. If the URL has no host, it could be the
			// password.
			return errURL("address %d is not of the form HOST or HOST:PORT", i+1)
		}
		o.Addresses = append(o.Addresses, address)
	}
	return nil
}

func (o *Options) setDatabase(number string) error {
	n, err := strconv.ParseUint(number, 10, 32)
	if err != nil || n >= database.Max {
		return fmt.Errorf("the database must be a number from 0 to %d", database.Max-1)
	}
	o.Database = int(n)
	return nil
}

var errUnknownParameter = errors.New("there is no parameter")

// set applies one query parameter to o. TLS parameters are collected in tlsParams instead.
func (o *Options) set(name, value string, tlsParams *urlTLS) (err error) {
	switch name {
	case "db":
		err = o.setDatabase(value)
	case "client_name":
		o.Name = value
	case "zone":
		o.Zone = value
	case "connections":
		o.Connections, err = strconv.Atoi(value)
	case "max_in_flight":
		o.MaxInFlight, err = strconv.Atoi(value)
	case "max_in_flight_bytes":
		o.MaxInFlightBytes, err = strconv.Atoi(value)
	case "timeout":
		o.Timeout, err = time.ParseDuration(value)
	case "dial_timeout":
		o.DialTimeout, err = time.ParseDuration(value)
	case "no_sessions":
		o.NoSessions, err = strconv.ParseBool(value)
	default:
		err = tlsParams.set(name, value)
	}
	return err
}

// setParameters applies all query parameters to o. The schemeTLS argument reports whether the URL's
// scheme implies TLS.
func (o *Options) setParameters(values url.Values, schemeTLS bool) error {
	tlsParams := urlTLS{enabled: schemeTLS}
	for name, list := range values {
		if len(list) > 1 {
			return errURL("parameter %q is given twice", name)
		}
		err := o.set(name, list[0], &tlsParams)
		if err == errUnknownParameter {
			return errURL("%v %q", err, name)
		}
		if err != nil {
			return errURL("parameter %s: %w", name, err)
		}
	}
	var err error
	o.TLS, err = tlsParams.config()
	return err
}

// urlTLS collects the TLS parameters of a URL. The enabled field is set if the scheme or any
// parameter implies TLS, and disabled is set by an explicit tls=false.
type urlTLS struct {
	enabled, disabled bool
	cert, key         string
	settings          tls.Config
}

func (u *urlTLS) set(name, value string) (err error) {
	switch name {
	case "tls":
		on, err := strconv.ParseBool(value)
		u.enabled = u.enabled || on
		u.disabled = !on
		return err
	case "tls_ca":
		u.settings.RootCAs, err = pemfile.Pool(os.ReadFile, value)
	case "tls_cert":
		u.cert = value
	case "tls_key":
		u.key = value
	case "tls_server_name":
		u.settings.ServerName = value
	case "skip_verify":
		u.settings.InsecureSkipVerify, err = strconv.ParseBool(value)
	default:
		return errUnknownParameter
	}
	u.enabled = true
	return err
}

// config returns the TLS configuration, or nil if the URL does not enable TLS.
func (u *urlTLS) config() (*tls.Config, error) {
	switch {
	case !u.enabled:
		return nil, nil
	case u.disabled:
		return nil, errURL("tls=false contradicts the scheme or the other TLS parameters")
	case u.cert != "" || u.key != "":
		pair, err := pemfile.KeyPair(os.ReadFile, u.cert, u.key)
		if err != nil {
			return nil, errURL("loading tls_cert and tls_key: %w", err)
		}
		u.settings.Certificates = []tls.Certificate{pair}
	}
	return &u.settings, nil
}
