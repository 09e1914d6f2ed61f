package cli

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// folderRangePattern matches MinIO's notation for several folders, as in /data{1...4}.
var folderRangePattern = regexp.MustCompile(`\{(\d+)\.\.\.(\d+)\}`)

// maxFolders is the length of the longest range. It protects against typing errors.
const maxFolders = 101

// ExpandFolders expands the ranges in args: /data{08...10} stands for /data08, /data09 and /data10. A range that
// descends or is too long is a usage error, because the command would otherwise work on other disks than were meant.
func ExpandFolders(args ...string) (dirs []string, _ error) {
	for _, arg := range args {
		match := folderRangePattern.FindStringSubmatch(arg)
		if match == nil {
			dirs = append(dirs, arg)
			continue
		}
		from, _ := strconv.Atoi(match[1]) // the pattern matches only digits
		to, _ := strconv.Atoi(match[2])
		if to < from || to-from >= maxFolders {
			return nil, Usagef("the range %s must ascend, and have at most %d numbers", match[0], maxFolders)
		}
		before, after, _ := strings.Cut(arg, match[0])
		for i := range to - from + 1 {
			number := fmt.Sprintf("%0*d", len(match[1]), from+i)    // with the leading zeros of the first number
			expanded, err := ExpandFolders(before + number + after) // there may be more ranges: /a{1...2}/b{1...4}
			if err != nil {
				return nil, err
			}
			dirs = append(dirs, expanded...)
		}
	}
	return dirs, nil
}
