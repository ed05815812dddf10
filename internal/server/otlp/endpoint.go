package otlp

import (
	"cmp"
	"encoding/base64"
	"errors"
	"net/url"
	"os"
	"strings"

	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
)

// exporterVariable returns the value of an option of the OTLP exporter, such as "HEADERS". The
// variable for traces overrides the one for all signals.
func exporterVariable(option string) string {
	return cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_"+option), os.Getenv("OTEL_EXPORTER_OTLP_"+option))
}

// endpointFromEnvironment returns the URL to which the environment says to send spans, or nil if
// it names none or disables tracing.
func endpointFromEnvironment() (*url.URL, error) {
	disabled := strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") ||
		!strings.Contains(cmp.Or(os.Getenv("OTEL_TRACES_EXPORTER"), "otlp"), "otlp")
	switch text := exporterVariable("ENDPOINT"); {
	case text == "" || disabled:
		return nil, nil
	case exporterVariable("PROTOCOL") == "grpc":
		return nil, errors.New("the protocol grpc is not supported: set otlp-endpoint to the collector's HTTP port")
	case os.Getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT") != "":
		return parseEndpoint(text, "") // this variable includes the path
	default:
		return parseEndpoint(text, tracesPath)
	}
}

// tracesPath is appended to a collector's base URL.
const tracesPath = "v1/traces"

// parseEndpoint parses a collector's URL and appends path to it. The library would replace an
// invalid URL with its default, and would silently drop a query. The errors do not quote the URL,
// which may contain a password.
func parseEndpoint(text, path string) (*url.URL, error) {
	u, err := url.Parse(text)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	switch {
	case !isHTTP || u.Host == "":
		return nil, errors.New("invalid OpenTelemetry collector address: use a URL such as http://127.0.0.1:4318")
	case u.RawQuery != "":
		return nil, errors.New("the collector's URL must not have a query: put tokens in OTEL_EXPORTER_OTLP_HEADERS")
	case u.User != nil && exporterVariable("HEADERS") != "":
		return nil, errors.New("the collector's URL must not have a user if OTEL_EXPORTER_OTLP_HEADERS is set: " +
			"add an Authorization header to that variable instead")
	case path == "":
		return u, nil
	}
	return u.JoinPath("/", path), nil
}

// endpointOptions returns the exporter's options for sending to endpoint.
func endpointOptions(endpoint *url.URL) []otlptracehttp.Option {
	options := []otlptracehttp.Option{otlptracehttp.WithEndpointURL(endpoint.String())}
	if user := endpoint.User; user != nil {
		password, _ := user.Password()
		login := base64.StdEncoding.EncodeToString([]byte(user.Username() + ":" + password))
		options = append(options, otlptracehttp.WithHeaders(map[string]string{"Authorization": "Basic " + login}))
	}
	// JSON is the default because an operator can read it, and a node sends few spans.
	if exporterVariable("PROTOCOL") != "http/protobuf" {
		options = append(options, otlptracehttp.WithEncoding(otlptracehttp.EncodingJSON))
	}
	return options
}
