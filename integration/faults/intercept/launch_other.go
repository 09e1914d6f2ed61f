//go:build !linux

package intercept

// Launch does nothing, because only Linux can intercept system calls.
func Launch() {}
