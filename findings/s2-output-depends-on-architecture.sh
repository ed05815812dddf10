#!/usr/bin/env bash
# Guess: A given version of a compressor produces the same bytes for the same input on every
#        machine.
# Seen:  github.com/klauspost/compress/s2 v1.20.3 uses an assembly encoder on amd64 and a Go encoder
#        on other architectures (selected here with the noasm build tag), and the two find different
#        matches. Both outputs decompress correctly, but compressed bytes cannot be compared, hashed
#        or deduplicated across machines. Hash the data before compressing it.
set -euo pipefail
[ "$(go env GOARCH)" = amd64 ] || { echo "needs an amd64 machine"; exit 2; }
dir=$(mktemp -d)
trap 'chmod -R u+w "$dir"; rm -rf "$dir"' EXIT
cd "$dir"
cat > main.go <<'GO'
package main

import (
	"bytes"
	"crypto/sha256"
	"fmt"

	"github.com/klauspost/compress/s2"
)

func main() {
	var text bytes.Buffer
	for i := range 5000 {
		fmt.Fprintf(&text, "user:%d visited page %d\n", i*7919%1000, i*31%97)
	}
	packed := s2.Encode(nil, text.Bytes())
	back, err := s2.Decode(nil, packed)
	fmt.Printf("%d bytes, sha256 %x, decompresses to the input: %v\n",
		len(packed), sha256.Sum256(packed), err == nil && bytes.Equal(back, text.Bytes()))
}
GO
go mod init example >/dev/null 2>&1
go get github.com/klauspost/compress@v1.20.3 >/dev/null 2>&1
assembly=$(go run .)
portable=$(go run -tags noasm .)
echo "assembly: $assembly"
echo "Go:       $portable"
[ "$assembly" != "$portable" ]
for output in "$assembly" "$portable"; do
  case "$output" in *": true") ;; *) exit 1 ;; esac
done
