package world

import (
	"bytes"
	"compress/flate"
	"encoding/base64"
	"encoding/json"
	"strings"
)

// laboratory is the address at which `go run ./lab/serve` serves.
const laboratory = "http://127.0.0.1:8400"

// Link returns the address that opens a run in the laboratory, as a diagram. The flags are those of
// command run. Package lab has the format.
func Link(flags ...string) string {
	var b bytes.Buffer
	z, _ := flate.NewWriter(&b, flate.BestCompression) // writing to memory does not fail
	_ = json.NewEncoder(z).Encode(map[string]string{"flags": strings.Join(flags, " ")})
	_ = z.Close()
	return laboratory + "/#/s/" + base64.RawURLEncoding.EncodeToString(b.Bytes())
}
