//go:build !linux

package harness

import (
	"errors"
	"time"
)

// Delay needs Linux.
func (n *Network) Delay(time.Duration) (stop func(), err error) { return nil, errors.ErrUnsupported }
