package disks

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/security/keyfile"
	"github.com/mini-ozone/mini-ozone/internal/system/presence"
)

// WithSpareKeyAdvice adds the way out to the error of a start, if the error is about a key file in one of the folders,
// and the spare copy of that file has a key that the file lacks. The server that refuses a key does not know the spare,
// and would call the key lost. The store does not use the spare by itself, because the change may be deliberate.
func WithSpareKeyAdvice(err error, folders []string) error {
	for _, folder := range folders {
		for _, name := range []string{AdminKey, SecretKey, SSEKey} {
			path := filepath.Join(folder, name)
			if !strings.Contains(err.Error(), path) { // an error from om's own process is only a text
				continue
			}
			sparePath := filepath.Join(folder, KeyCopy(name))
			spare, spareErr := presence.ReadFile(sparePath)
			present, presentErr := presence.ReadFile(path)
			if spareErr != nil || presentErr != nil { // a file that cannot be read may be intact
				continue
			}
			if !IsValidKeyFile(name, spare) || keyfile.Keeps(present, spare) {
				continue
			}
			if len(folders) > 1 {
				path = name + " in each folder"
			}
			return fmt.Errorf("a key file is missing or changed, but the spare %s has the keys of the last start. "+
				"Unless you have changed them on purpose, rename %s, if it exists, and copy the spare in its place "+
				"(cp -p). The error was: %w", sparePath, path, err)
		}
	}
	return err
}
