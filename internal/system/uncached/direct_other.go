//go:build !linux

package uncached

import "os"

func setDirect(*os.File, bool) {}

func evict(*os.File) {}
