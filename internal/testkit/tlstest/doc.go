// Package tlstest creates certificates, and nodes that require TLS, for tests.
package tlstest
