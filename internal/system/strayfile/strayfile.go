// Package strayfile recognizes the files that file managers, editors and git leave in folders without being asked.
package strayfile

import "strings"

// Is reports whether a file with this name, without a folder, is hidden or belongs to Windows Explorer.
func Is(name string) bool {
	isOfExplorer := strings.EqualFold(name, "Thumbs.db") || strings.EqualFold(name, "desktop.ini")
	return isOfExplorer || strings.HasPrefix(name, ".")
}
