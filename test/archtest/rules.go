package archtest

import (
	"fmt"
	"strings"
)

// This file checks parsed source files against the layering rules in folders.go. Rules are written
// as space-separated patterns, each of which names a package ("node") or a directory tree
// ("node/...").

// violations returns a message for each import or call in files that violates a rule.
func violations(files []sourceFile) []string {
	var out []string
	for _, f := range files {
		for _, imported := range f.Imports {
			if reason := checkImport(f, imported); reason != "" {
				out = append(out, fmt.Sprintf("%s: imports %s: %s", f.Path, imported, reason))
			}
		}
		if f.Test || !matches(noDirectFiles, f.Package) {
			continue
		}
		for _, call := range f.OSCalls {
			if matches(fileCalls, call) {
				out = append(out, fmt.Sprintf("%s: calls os.%s: use package vfs", f.Path, call))
			}
		}
	}
	return out
}

// checkImport returns the reason why f must not import the given package, or "" if the import is
// allowed.
func checkImport(f sourceFile, imported string) string {
	target, inModule := relative(imported)
	if inModule && matches("server/...", f.Package) && matches("client/...", target) {
		return "the server must use package nodeclient instead of the public client"
	}
	if f.Test {
		// A test may import a package from a higher layer. For example, the client's tests need a
		// server.
		// The exception is a main package, which is a direct child of cmd.
		if inModule && strings.HasPrefix(target, "cmd/") && strings.Count(target, "/") == 1 {
			return "tests must run commands as processes instead of importing them"
		}
		return ""
	}
	if !inModule {
		for packages, banned := range mustNotImport {
			if matches(packages, f.Package) && matches(banned, imported) {
				return "this package is required to do without it (see mustNotImport in test/archtest/folders.go)"
			}
		}
		return ""
	}
	allowed, ok := allowedImports(f.Package)
	if !ok {
		return "this directory has no rule; add one to test/archtest/folders.go"
	}
	if !matches(allowed, target) {
		return "it may only import " + allowed
	}
	return ""
}

// allowedImports returns the patterns for the packages that pkg may import. ok is false if no rule
// matches pkg.
func allowedImports(pkg string) (allowed string, ok bool) {
	best := ""
	for pattern := range mayImport {
		if matches(pattern, pkg) && specificity(pattern) > specificity(best) {
			best = pattern
		}
	}
	// The common packages may not import each other freely, so only their own rule applies.
	if matches(common, pkg) {
		return mayImport[best], best != ""
	}
	return mayImport[best] + " " + common, best != ""
}

// specificity ranks the patterns that match a package. Longer paths rank higher, and "node" ranks
// higher than "node/...".
func specificity(pattern string) int {
	if dir, ok := strings.CutSuffix(pattern, "/..."); ok {
		// Lengths are doubled so that a tree ranks just below its root package: "node" scores 8,
		// "node/..." scores 7, and any shorter path at most 6.
		return 2*len(dir) - 1
	}
	return 2 * len(pattern)
}

// matches reports whether pkg matches any of the space-separated patterns.
func matches(patterns, pkg string) bool {
	pkg = strings.TrimPrefix(pkg, "internal/")
	for pattern := range strings.FieldsSeq(patterns) {
		dir, isTree := strings.CutSuffix(pattern, "/...")
		if pkg == dir || (isTree && strings.HasPrefix(pkg, dir+"/")) {
			return true
		}
	}
	return false
}

// relative converts an import path to a path relative to the module root. The boolean result is
// false if the package is not in this module.
func relative(imported string) (string, bool) {
	if imported == module {
		return ".", true
	}
	return strings.CutPrefix(imported, module+"/")
}
