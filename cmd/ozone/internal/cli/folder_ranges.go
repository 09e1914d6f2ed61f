package cli

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// series matches MinIO's notation for several folders, as in /data{1...4}.
var series = regexp.MustCompile(`\{(\d+)\.\.\.(\d+)\}`)

// ExpandFolders expands the ranges in arg: /data{08...10} stands for /data08, /data09 and /data10.
func ExpandFolders(arg string) (dirs []string) {
	match := series.FindStringSubmatch(arg)
	if match == nil {
		return []string{arg}
	}
	before, after, _ := strings.Cut(arg, match[0])
	first := match[1]
	last := match[2]
	from, _ := strconv.Atoi(first) // the pattern matches only digits
	to, _ := strconv.Atoi(last)
	for i := from; i <= min(to, from+maxFolders); i++ { // the limit protects against typing errors
		number := fmt.Sprintf("%0*d", len(first), i)
		dirs = append(dirs, ExpandFolders(before+number+after)...) // there may be more ranges: /a{1...2}/b{1...4}
	}
	return dirs
}

// maxFolders protects against typing errors.
const maxFolders = 100
