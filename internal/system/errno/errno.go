// Package errno recognizes errors of the operating system that a library has reduced to text.
package errno

import (
	"slices"
	"strings"
	"syscall"
)

// In reports whether the message of err mentions one of the numbers. errors.Is would miss them, because badger, raft
// and raft-wal do not wrap errors. err may be nil.
func In(err error, numbers ...syscall.Errno) bool {
	isMentioned := func(number syscall.Errno) bool { return strings.Contains(err.Error(), number.Error()) }
	return err != nil && slices.ContainsFunc(numbers, isMentioned)
}
