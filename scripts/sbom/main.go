// Command sbom writes the list of the libraries in a Go program (a software bill of materials).
// packaging/goreleaser.yaml runs it for each program of a release:
//
//	go run ./scripts/sbom PROGRAM VERSION TIME OUTPUT
//
// TIME is in the format of RFC 3339. The same arguments and program give the same file.
package main

import (
	"debug/buildinfo"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"time"
)

func main() {
	if len(os.Args) != 5 {
		fmt.Fprintln(os.Stderr, "usage: sbom PROGRAM VERSION TIME OUTPUT")
		os.Exit(2)
	}
	built, err := time.Parse(time.RFC3339, os.Args[3])
	if err == nil {
		err = writeSBOM(os.Args[4], os.Args[1], os.Args[2], built)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sbom:", err)
		os.Exit(1)
	}
}

// bom is a list of the libraries in a program, in the format CycloneDX 1.6
// (https://cyclonedx.org/docs/1.6/json).
type bom struct {
	Format   string `json:"bomFormat"`
	Spec     string `json:"specVersion"`
	Version  int    `json:"version"`
	Metadata struct {
		Timestamp string    `json:"timestamp"`
		Component component `json:"component"`
	} `json:"metadata"`
	Components []component `json:"components"`
}

// component is the program or a library. Scanners for known vulnerabilities look for its package URL.
type component struct {
	Type       string `json:"type"`
	Ref        string `json:"bom-ref"`
	Name       string `json:"name"`
	Version    string `json:"version"`
	PackageURL string `json:"purl"`
	Hashes     []hash `json:"hashes,omitempty"`
}

type hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"` // hexadecimal
}

// writeSBOM lists what the Go linker has recorded in a program.
func writeSBOM(to, program, version string, built time.Time) error {
	info, err := buildinfo.ReadFile(program)
	if err != nil {
		return err
	}
	text, err := json.MarshalIndent(billOf(info, version, built), "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(to, append(text, '\n'), 0o644)
}

func billOf(info *debug.BuildInfo, version string, built time.Time) bom {
	b := bom{Format: "CycloneDX", Spec: "1.6", Version: 1}
	b.Metadata.Timestamp = built.UTC().Format(time.RFC3339)
	b.Metadata.Component = newComponent("application", info.Main.Path,
		"v"+version, strings.TrimPrefix(info.Path, info.Main.Path+"/"))
	b.Components = []component{newComponent("library", "std", strings.TrimPrefix(info.GoVersion, "go"), "")}
	for _, module := range info.Deps {
		if module.Replace != nil {
			module = module.Replace
		}
		c := newComponent("library", module.Path, module.Version, "")
		sum, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(module.Sum, "h1:"))
		if err == nil && len(sum) > 0 {
			c.Hashes = []hash{{"SHA-256", hex.EncodeToString(sum)}} // as in go.sum
		}
		b.Components = append(b.Components, c)
	}
	return b
}

// newComponent describes a module, or the package in one of its folders.
func newComponent(kind, module, version, folder string) component {
	url := "pkg:golang/" + module + "@" + strings.ReplaceAll(version, "+", "%2B")
	if folder != "" {
		url += "#" + folder
	}
	return component{Type: kind, Ref: url, Name: module, Version: version, PackageURL: url}
}
