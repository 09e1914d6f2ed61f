//go:build !linux

package ballast

import "os"

// allocate does nothing. The usual file systems of other platforms copy on write, so that even a truncation needs room.
func allocate(*os.File, int64) {}
