package app

import (
	"maps"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
)

// expiryWarning is how long before its expiry a certificate is reported.
const expiryWarning = 14 * 24 * time.Hour

// probeCertificates reports the certificates and CAs that have expired or soon will.
func (p *ports) probeCertificates(s *health.Sample) {
	purposes := map[string]string{clientPort: "clients", peerPort: "peers", clusterPort: "the cluster"}
	for _, port := range slices.Sorted(maps.Keys(p.certs)) {
		for _, e := range p.certs[port].Expiries() {
			left := e.At.Sub(s.Now)
			if left > expiryWarning {
				continue
			}
			kind := "certificate"
			if e.IsCA {
				kind = "CA certificate"
			}
			code := health.CertificateExpiring
			verb := "expires"
			if left < 0 {
				code = health.CertificateExpired
				verb = "expired"
			}
			f := s.Raise(code, "has a %s for %s that %s on %s: %q in %s", kind, purposes[port], verb,
				e.At.UTC().Format("2006-01-02 at 15:04 UTC"), e.Subject, e.File)
			f.Measured(left.Round(time.Second).Seconds(), "seconds").Subject = port + " " + e.File
			if left < 0 {
				f.SinceMs = e.At.UnixMilli()
			}
		}
	}
}
