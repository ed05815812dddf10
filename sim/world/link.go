package world

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"encoding/json"
	"strings"
)

// laboratory is the address on which "go run ./lab/serve" listens.
const laboratory = "http://127.0.0.1:8400"

// Link returns a URL that opens a run as a diagram in the laboratory. The flags are the arguments
// to the sim/run command. The URL format is defined by package lab.
func Link(flags ...string) string {
	var b bytes.Buffer
	z, _ := flate.NewWriter(&b, flate.BestCompression) // writes to a bytes.Buffer cannot fail
	_ = json.NewEncoder(z).Encode(map[string]string{"flags": strings.Join(flags, " ")})
	_ = z.Close()
	return laboratory + "/#/s/" + base64.RawURLEncoding.EncodeToString(b.Bytes())
}
