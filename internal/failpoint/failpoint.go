//go:build !failpoints

// Package failpoint marks critical points in the code, so that a test can kill the process or
// delay it exactly there. In a normal build Hit is empty and costs nothing. `go build -tags
// failpoints` enables it (see armed.go).
//
// A failpoint has a name of the form "package/position", such as "om/after-logstore".
package failpoint

// Hit does nothing in this build.
func Hit(string) {}
