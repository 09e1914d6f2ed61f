//go:build !linux

package uncached

import (
	"errors"
	"os"
)

func setDirect(*os.File, bool) {}

func evict(*os.File) {}

func readDirect(*os.File, []byte, int64) (int, error) { return 0, errors.ErrUnsupported }
