package server

import (
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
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

// certificates returns the settings for the certificates in dir: its own, which is the default, and
// those in its subfolders, for other host names. There are none without a certificate in dir.
func certificates(dir string) (map[string]string, error) {
	var files, keys []string
	folders, err := filepath.Glob(filepath.Join(dir, "*", certificateFile))
	if err != nil || dir == "" {
		return nil, err
	}
	for _, file := range append([]string{filepath.Join(dir, certificateFile)}, folders...) {
		folder := filepath.Dir(file)
		key := filepath.Join(folder, keyFile)
		switch {
		case filepath.Base(folder) == authorities, !exists(file) && !exists(key):
			continue
		case !exists(file) || !exists(key):
			return nil, cli.Usagef("%s needs both %s and %s", folder, certificateFile, keyFile)
		}
		files, keys = append(files, file), append(keys, key)
	}
	if len(files) == 0 {
		return nil, nil
	}
	return map[string]string{"mini.s3g.tls.cert.file": strings.Join(files, ","),
		"mini.s3g.tls.key.file": strings.Join(keys, ",")}, nil
}
