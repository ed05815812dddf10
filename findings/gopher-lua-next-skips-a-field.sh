#!/usr/bin/env bash
# Guess: In gopher-lua, as in Lua 5.1, a loop over pairs(t) can remove entries from t and still
#        visit all the others.
# Seen:  v1.1.2 silently skips the first named field if table.remove removes the last element while
#        the loop is visiting it. Lua 5.1 visits 1, 2, 3 and n.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat > main.go <<'GO'
package main

import lua "github.com/yuin/gopher-lua"

func main() {
	err := lua.NewState().DoString(`
		local t = {"a", "b", "c", n = 3}
		for key, value in pairs(t) do
			print(key)
			if value == "c" then table.remove(t, key) end
		end`)
	if err != nil {
		panic(err)
	}
}
GO
go mod init example >/dev/null 2>&1
go get github.com/yuin/gopher-lua@v1.1.2 >/dev/null 2>&1
got=$(timeout 120 go run . | paste -sd ,)
echo "Lua 5.1:    1,2,3,n"
echo "gopher-lua: $got"
[ "$got" = "1,2,3" ]
