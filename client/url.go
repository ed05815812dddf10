package client

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// schemes has the port of an address without one, and whether the scheme means TLS. Read only.
var schemes = map[string]struct {
	port string
	tls  bool
}{
	"vega":  {"8342", false},
	"redis": {"6379", false}, "rediss": {"6379", true},
	"valkey": {"6379", false}, "valkeys": {"6379", true},
}

// ParseURL returns the options that a URL contains:
//
//	vega://USER:PASSWORD@HOST:PORT,HOST:PORT/DATABASE?timeout=2s&tls=true
//	redis://:PASSWORD@HOST:PORT/3
//
// All parts but one host are optional. The port is 8342 by default; with redis:// and valkey:// it is
// 6379, as for every other client. rediss:// and valkeys:// turn TLS on. Characters such as / or @
// in the user name or the password are written as in every URL (%2F, %40). These are the parameters:
//
//	db                   Options.Database, like the number after the host
//	client_name          Options.Name
//	connections          Options.Connections
//	timeout              Options.Timeout, such as 500ms; -1s is "no limit"
//	dial_timeout         Options.DialTimeout
//	max_in_flight        Options.MaxInFlight
//	max_in_flight_bytes  Options.MaxInFlightBytes
//	zone                 Options.Zone
//	no_sessions          true: Options.NoSessions
//	tls                  true: TLS
//	tls_ca               file with the certificates of the authorities to trust, instead of the system's
//	tls_cert, tls_key    files with this client's certificate and its key
//	tls_server_name      name in the server's certificate, if it is not the host of the address
//	skip_verify          true: TLS without a check of the server's certificate, for tests
//
// The parameters from tls_ca on turn TLS on. An error never contains the password.
func ParseURL(text string) (Options, error) {
	var o Options
	name, rest, _ := strings.Cut(text, "://")
	scheme, ok := schemes[name]
	if !ok {
		return o, errURL("it does not begin with vega://, redis:// or rediss://")
	}
	authority := rest
	path := ""
	if end := strings.IndexAny(rest, "/?#"); end >= 0 {
		authority = rest[:end]
		path = rest[end:]
	}
	if strings.Contains(path, "@") { // so authority ends within the password
		return o, errURL("write the characters / ? # in the user name and " +
			"the password as %%2F %%3F %%23, and @ in parameters as %%40")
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
	if number := strings.TrimPrefix(path, "/"); number != "" {
		if err := o.setDatabase(number); err != nil {
			return o, errURL("behind the host: %w; parameters begin with ?", err)
		}
	}
	values, err := url.ParseQuery(parameters)
	if err != nil {
		return o, errURL("the parameters are not written as in a URL")
	}
	return o, o.setParameters(values, scheme.tls)
}

// errURL returns an error of ParseURL. It wraps the reason, so that vega-client can print the reason alone.
func errURL(format string, args ...any) error {
	return fmt.Errorf("vegadb: invalid URL: %w", fmt.Errorf(format, args...))
}

func (o *Options) setUser(info string) error {
	user, password, _ := strings.Cut(info, ":")
	var err1, err2 error
	o.Username, err1 = url.PathUnescape(user)
	o.Password, err2 = url.PathUnescape(password)
	if err1 != nil || err2 != nil {
		return errURL("write the character %% in the user name and the password as %%25")
	}
	return nil
}

func (o *Options) setAddresses(list, defaultPort string) error {
	for i, address := range strings.Split(list, ",") {
		if !strings.Contains(address, ":") || strings.HasSuffix(address, "]") {
			address = net.JoinHostPort(strings.Trim(address, "[]"), defaultPort)
		}
		host, port, err := net.SplitHostPort(address)
		if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || host == "" {
			// It could be the password of a URL without a host.
			return errURL("address %d is not HOST or HOST:PORT", i+1)
		}
		o.Addresses = append(o.Addresses, address)
	}
	return nil
}

func (o *Options) setDatabase(number string) error {
	n, err := strconv.ParseUint(number, 10, 8)
	if err != nil || n >= database.Count {
		return fmt.Errorf("a database is a number from 0 to %d", database.Count-1)
	}
	o.Database = int(n)
	return nil
}

var errUnknownParameter = errors.New("there is no parameter")

// set takes a parameter of a URL. Those of TLS go to secure.
func (o *Options) set(name, value string, secure *urlTLS) (err error) {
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
		err = secure.set(name, value)
	}
	return err
}

func (o *Options) setParameters(values url.Values, wantsTLS bool) error {
	secure := urlTLS{wanted: wantsTLS}
	for name, list := range values {
		if len(list) > 1 {
			return errURL("the parameter %q is there twice", name)
		}
		err := o.set(name, list[0], &secure)
		if err == errUnknownParameter {
			return errURL("%v %q", err, name)
		}
		if err != nil {
			return errURL("the parameter %s: %w", name, err)
		}
	}
	var err error
	o.TLS, err = secure.config()
	return err
}

// urlTLS holds the parameters of TLS.
type urlTLS struct {
	wanted, off bool
	cert, key   string
	settings    tls.Config
}

func (u *urlTLS) set(name, value string) (err error) {
	switch name {
	case "tls":
		on, err := strconv.ParseBool(value)
		u.wanted = u.wanted || on
		u.off = !on
		return err
	case "tls_ca":
		certificates, err := os.ReadFile(value)
		if err != nil {
			return err
		}
		u.settings.RootCAs = x509.NewCertPool()
		if !u.settings.RootCAs.AppendCertsFromPEM(certificates) {
			return errors.New("the file has no certificate")
		}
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
	u.wanted = true
	return err
}

func (u *urlTLS) config() (*tls.Config, error) {
	switch {
	case !u.wanted:
		return nil, nil
	case u.off:
		return nil, errURL("tls=false contradicts the scheme or the other parameters of TLS")
	case u.cert != "" || u.key != "":
		pair, err := tls.LoadX509KeyPair(u.cert, u.key)
		if err != nil {
			return nil, errURL("the parameters tls_cert and tls_key: %w", err)
		}
		u.settings.Certificates = []tls.Certificate{pair}
	}
	return &u.settings, nil
}
