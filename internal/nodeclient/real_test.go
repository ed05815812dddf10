//go:build integration || long

package nodeclient_test

import (
	"crypto/tls"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/tlstest"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// init makes eachServer run its tests against real nodes too.
func init() {
	startRealNode = func(t *testing.T, secure bool) (address string, security *tls.Config) {
		if secure {
			return tlstest.StartNode(t)
		}
		return vegadbtest.Start(t).Addr(), nil
	}
}
