package cli

import (
	"fmt"
	"regexp"
	"strconv"
)

// series matches MinIO's notation for several folders, as in /data{1...4}.
var series = regexp.MustCompile(`\{(\d+)\.\.\.(\d+)\}`)

// ExpandFolders returns the folders that arg stands for. Numbers keep leading zeros.
func ExpandFolders(arg string) (dirs []string) {
	at := series.FindStringSubmatchIndex(arg)
	if at == nil {
		return []string{arg}
	}
	first := arg[at[2]:at[3]]
	last := arg[at[4]:at[5]]
	from, _ := strconv.Atoi(first)
	to, _ := strconv.Atoi(last)
	for i := from; i <= min(to, from+maxFolders); i++ {
		dirs = append(dirs, ExpandFolders(fmt.Sprintf("%s%0*d%s", arg[:at[0]], len(first), i, arg[at[1]:]))...)
	}
	return dirs
}

// maxFolders protects against typing errors.
const maxFolders = 100
