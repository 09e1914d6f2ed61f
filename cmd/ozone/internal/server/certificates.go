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
	certificateFile = "public.crt"
	keyFile         = "private.key"
	authorities     = "CAs" // folder with the certificates of authorities that the server trusts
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
		if name == authorities || name == "lost+found" {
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

// hasCertificate reports whether a folder names a certificate and its key. Broken links count, so that the start fails
// when it reads them. A key alone is a mistake only in the top folder.
func hasCertificate(folder string, isTop bool) (bool, error) {
	names, err := presence.Names(folder)
	if err != nil {
		return false, fmt.Errorf("look for certificates: %w", err)
	}
	hasCert := slices.Contains(names, certificateFile)
	hasKey := slices.Contains(names, keyFile)
	if !hasCert && !isTop {
		return false, nil
	}
	if hasCert != hasKey {
		return false, cli.Usagef("%s needs both %s and %s", folder, certificateFile, keyFile)
	}
	return hasCert, nil
}
