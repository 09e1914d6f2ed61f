package server

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// Names in the folder for certificates, as on MinIO.
const (
	certificateFile   = "public.crt"
	keyFile           = "private.key"
	authoritiesFolder = "CAs" // folder with the certificates of authorities that the server trusts
)

// certsDir returns the folder for certificates: the given one, or that of MinIO in the home folder.
func certsDir(given, home string) string {
	if given == "" && home != "" {
		return filepath.Join(home, ".minio", "certs")
	}
	return given
}

// certificates returns the settings for the certificates in dir and, for other host names, in its subfolders. The
// certificate of dir itself comes first, and so is the default. The result is nil if there is no certificate.
func certificates(dir string) (map[string]string, error) {
	if dir == "" {
		return nil, nil
	}
	names, err := presence.Names(dir)
	if err != nil {
		return nil, fmt.Errorf("look for certificates (--certs-dir names another folder): %w", err)
	}
	var files, keys []string
	for _, name := range append([]string{"."}, names...) {
		if name == authoritiesFolder || name == "lost+found" {
			continue
		}
		folder := filepath.Join(dir, name)
		isTop := name == "."
		found, err := hasCertificate(folder, isTop)
		if err != nil {
			return nil, err
		}
		if found {
			files = append(files, filepath.Join(folder, certificateFile))
			keys = append(keys, filepath.Join(folder, keyFile))
		}
	}
	if len(files) == 0 {
		return nil, nil
	}
	return map[string]string{"mini.s3g.tls.cert.file": strings.Join(files, ","),
		"mini.s3g.tls.key.file": strings.Join(keys, ",")}, nil
}

// hasCertificate reports whether a folder contains a certificate and its private key. Half a pair is an error. isTop
// says that folder is the certificate directory itself, rather than one of its subfolders.
//
// Only the file names are checked. A broken link thus counts as present, and fails the start when it is read.
func hasCertificate(folder string, isTop bool) (bool, error) {
	names, err := presence.Names(folder)
	if err != nil {
		return false, fmt.Errorf("look for certificates: %w", err)
	}
	hasCert := slices.Contains(names, certificateFile)
	hasKey := slices.Contains(names, keyFile)

	// Subfolders only add optional certificates for further host names. Without a certificate a subfolder is ignored,
	// whatever else it contains.
	if !isTop && !hasCert {
		return false, nil
	}
	if hasCert != hasKey {
		return false, cli.Usagef("%s needs both %s and %s", folder, certificateFile, keyFile)
	}
	return hasCert, nil
}
