#!/usr/bin/env bash
# Guess: "go build" records the commit in the binary in any checkout of a repository.
# Seen:  In a linked worktree (git worktree add), where .git is a file rather than a directory, go
#        1.26.8 silently omits the commit, even with -buildvcs=true. A binary built there cannot
#        report its commit unless it is passed with -ldflags.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
export GIT_AUTHOR_NAME=a GIT_AUTHOR_EMAIL=a@example.org GIT_COMMITTER_NAME=a GIT_COMMITTER_EMAIL=a@example.org GOFLAGS='' GOTOOLCHAIN=go1.26.8
mkdir "$dir/main" && cd "$dir/main"
printf 'module example\n\ngo 1.26\n' > go.mod
printf 'package main\n\nfunc main() {}\n' > main.go
git init -q . && git add . && git commit -q -m first
git worktree add -q ../linked

recorded() { (cd "$1" && go build -buildvcs=true -o program . && go version -m program | grep -c vcs.revision || true); }
echo "main checkout: $(recorded "$dir/main") revision recorded"
echo "linked worktree: $(recorded "$dir/linked") revisions recorded"
[ "$(recorded "$dir/main")" = 1 ] && [ "$(recorded "$dir/linked")" = 0 ]
