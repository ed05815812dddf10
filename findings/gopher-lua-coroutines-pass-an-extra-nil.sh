#!/usr/bin/env bash
# Guess: gopher-lua's LState.Resume returns as many values as the coroutine has yielded, as
#        lua_resume does in Lua 5.1.
# Seen:  v1.1.2 returns one nil for a coroutine that yields no value, so its caller cannot tell
#        yield() from yield(nil). For yield(), yield(nil) and yield(1, 2), it returns 1, 1 and 2
#        values.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat > main.go <<'GO'
package main

import (
	"fmt"

	lua "github.com/yuin/gopher-lua"
)

func main() {
	L := lua.NewState()
	body, err := L.LoadString("coroutine.yield() coroutine.yield(nil) coroutine.yield(1, 2)")
	if err != nil {
		panic(err)
	}
	thread, _ := L.NewThread()
	for range 3 {
		_, err, values := L.Resume(thread, body)
		if err != nil {
			panic(err)
		}
		fmt.Println(len(values))
	}
}
GO
go mod init example >/dev/null 2>&1
go get github.com/yuin/gopher-lua@v1.1.2 >/dev/null 2>&1
got=$(timeout 120 go run . | paste -sd ,)
echo "Lua 5.1:    0,1,2"
echo "gopher-lua: $got"
[ "$got" = "1,1,2" ]
