//go:build !linux

package meter

import "errors"

func dropPages(int) error { return errors.New("a cold start can be measured only on Linux") }
