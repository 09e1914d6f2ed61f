//go:build !linux

package fileid

import "os"

// Lookup returns the ID of the file at a path.
func Lookup(path string) (ID, error) { return fromInfo(os.Stat(path)) }
