package main

import (
	"archive/tar"
	"archive/zip"
	"compress/gzip"
	"crypto/sha256"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// file goes into an archive.
type file struct {
	name string // in the archive
	from string
	mode int64
}

// documents are the files that accompany the programs.
func documents(system string) []file {
	files := []file{
		{name: "README.md", from: "README.md", mode: 0o644},
		{name: "CHANGELOG.md", from: "CHANGELOG.md", mode: 0o644},
		{name: "LICENSES.txt", from: "internal/base/licenses/LICENSES.txt", mode: 0o644},
	}
	if system == "linux" {
		for _, name := range []string{
			"vega-server.service", "vega-server-cluster.conf",
			"vega-router.service", "vega-backup.service", "vega-backup.timer",
		} {
			files = append(files, file{name: "systemd/" + name, from: "packaging/" + name, mode: 0o644})
		}
	}
	return files
}

// writeArchive writes path.zip or path.tar.gz. All files are in one folder with the archive's name
// and as old as the commit.
func writeArchive(path string, asZip bool, age time.Time, files []file) error {
	write, suffix := writeTar, ".tar.gz"
	if asZip {
		write, suffix = writeZip, ".zip"
	}
	out, err := os.Create(path + suffix)
	if err != nil {
		return err
	}
	defer out.Close()
	if err := write(out, filepath.Base(path), age, files); err != nil {
		return err
	}
	return out.Close()
}

func writeTar(out io.Writer, folder string, age time.Time, files []file) error {
	zipped := gzip.NewWriter(out)
	to := tar.NewWriter(zipped)
	for _, f := range files {
		content, err := os.ReadFile(f.from)
		if err != nil {
			return err
		}
		header := &tar.Header{Name: folder + "/" + f.name, Mode: f.mode, Size: int64(len(content)), ModTime: age.UTC()}
		if err := to.WriteHeader(header); err != nil {
			return err
		}
		if _, err := to.Write(content); err != nil {
			return err
		}
	}
	if err := to.Close(); err != nil {
		return err
	}
	return zipped.Close()
}

func writeZip(out io.Writer, folder string, age time.Time, files []file) error {
	to := zip.NewWriter(out)
	for _, f := range files {
		content, err := os.ReadFile(f.from)
		if err != nil {
			return err
		}
		header := &zip.FileHeader{Name: folder + "/" + f.name, Method: zip.Deflate, Modified: age.UTC()}
		header.SetMode(os.FileMode(f.mode))
		entry, err := to.CreateHeader(header)
		if err != nil {
			return err
		}
		if _, err := entry.Write(content); err != nil {
			return err
		}
	}
	return to.Close()
}

// notes returns the part of the changelog about a version. A snapshot has what is not released yet.
func notes(changelog, version string, snapshot bool) (string, error) {
	title := "## [" + version + "]"
	if snapshot {
		title = "## [Unreleased]"
	}
	_, rest, ok := strings.Cut("\n"+changelog, "\n"+title)
	if !ok {
		return "", fmt.Errorf("CHANGELOG.md has no part %q", title)
	}
	_, rest, _ = strings.Cut(rest, "\n") // the date
	text, _, _ := strings.Cut(rest, "\n## ")
	return strings.TrimSpace(text) + "\n", nil
}

// writeSums writes SHA256SUMS, which `sha256sum --check` reads, for all files of a folder.
func writeSums(folder string) error {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return err
	}
	var sums strings.Builder
	for _, entry := range entries {
		content, err := os.ReadFile(filepath.Join(folder, entry.Name()))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), entry.Name())
	}
	return os.WriteFile(filepath.Join(folder, "SHA256SUMS"), []byte(sums.String()), 0o644)
}
