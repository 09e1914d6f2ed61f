//go:build !linux

package ballast

import "os"

// allocate does nothing. The usual file systems of other platforms copy on write, so even a truncation needs space.
func allocate(*os.File, int64) {}
