#!/bin/sh
# Compiles the program $1 in the current directory and runs it.
set -eu
tools="$(dirname "$0")/../tools"
cc -Wall -o program "$1" -I"$tools/include" -L"$tools/lib" -Wl,-rpath,"$tools/lib" -lhiredis
exec ./program
