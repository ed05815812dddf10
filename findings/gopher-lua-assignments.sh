#!/usr/bin/env bash
# Guess: gopher-lua differs from Lua 5.1 in its libraries and number formatting, but assigns
#        variables in the same way.
# Seen:  v1.1.2 silently produces wrong results. "a, b = b, a" copies one local variable instead of
#        swapping the two. "x = t.missing and 1" leaves the local x unchanged. After pcall catches
#        an error, a closure no longer shares its variables with the function that created it. Lua
#        5.1 prints "2 1", "nil" and "2".
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat > main.go <<'GO'
package main

import lua "github.com/yuin/gopher-lua"

func main() {
	err := lua.NewState().DoString(`
		local a, b = 1, 2
		a, b = b, a
		print(a .. " " .. b)

		local t, x = {}, "old"
		x = t.missing and 1
		print(x)

		local n = 1
		local function set() n = 2 end
		pcall(error, "caught")
		set()
		print(n)`)
	if err != nil {
		panic(err)
	}
}
GO
go mod init example >/dev/null 2>&1
go get github.com/yuin/gopher-lua@v1.1.2 >/dev/null 2>&1
got=$(timeout 120 go run . | paste -sd ,)
echo "Lua 5.1:    2 1,nil,2"
echo "gopher-lua: $got"
[ "$got" = "2 2,old,1" ]
