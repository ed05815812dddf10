#!/usr/bin/env bash
# Guess: Go's math.Pow and math.Log10 return a whole number if that is the exact result, as the GNU
#        C library does.
# Seen:  In go1.26.8 on amd64, Pow(64, 1.5) is 511.9999999999999 and Log10(1e15) is
#        14.999999999999998, so math.Floor returns 511 and 14 instead of 512 and 15.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat > main.go <<'GO'
package main

import (
	"fmt"
	"math"
)

func main() { fmt.Println(math.Pow(64, 1.5), math.Log10(1e15)) }
GO
got=$(GOTOOLCHAIN=go1.26.8 timeout 300 go run main.go)
echo "exact: 512 15"
echo "Go:    $got"
[ "$got" = "511.9999999999999 14.999999999999998" ]
