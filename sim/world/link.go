package world

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"encoding/json"
	"strings"
)

// laboratory is the address on which "go run ./lab/serve" listens. The laboratory is a web page
// that runs the simulator in the browser and draws the nodes' messages.
const laboratory = "http://127.0.0.1:8400"

// Link returns a URL that opens a simulated run as a diagram in the laboratory. The flags are the
// arguments to the sim/run command, such as "-seed", "7". They determine the run completely, so the
// URL contains nothing else.
//
// The URL format is defined by package lab: a JSON object, compressed with DEFLATE and encoded in
// base64 in the fragment.
func Link(flags ...string) string {
	var b bytes.Buffer
	z, _ := flate.NewWriter(&b, flate.BestCompression) // writes to a bytes.Buffer cannot fail
	_ = json.NewEncoder(z).Encode(map[string]string{"flags": strings.Join(flags, " ")})
	_ = z.Close()
	return laboratory + "/#/s/" + base64.RawURLEncoding.EncodeToString(b.Bytes())
}
