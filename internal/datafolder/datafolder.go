// Package datafolder reads the names of folders for data, in commands and in settings alike.
//
// A folder is created if it is missing. So a spelling that was taken literally, because no shell has expanded it, would
// put the data beside the disks. The package understands MinIO's ranges, Ozone's tags and file: URLs, and refuses what
// only a shell understands. A URL with percent signs can name any folder, also one with such characters.
package datafolder

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// These limits protect against typing errors.
const (
	maxRange   = 101
	maxFolders = 10_000
)

var (
	// numberRange matches MinIO's notation for several folders, as in /data{1...4}.
	numberRange = regexp.MustCompile(`\{(\d{1,9})\.\.\.(\d{1,9})\}`)
	// storageTag matches the kind of disk that Ozone's settings put before a path. All disks are equal here.
	storageTag = regexp.MustCompile(`(?i)^\[(DISK|SSD|ARCHIVE|RAM_DISK)\]\s*`)
	machineURL = regexp.MustCompile(`^https?://`)
)

// misspellings are meant for a shell or another system. The first match gives the advice.
var misspellings = []struct {
	pattern *regexp.Regexp
	advice  string
}{
	{regexp.MustCompile(`[\p{Cc}\p{Cf}]`), "remove the line break or other invisible character"},
	{regexp.MustCompile(`^["'“‘„«]|["”“]$`), "write it without quotes"},
	{regexp.MustCompile("\\$[{(]|\\$[A-Z_]{2}|^\\$|{{|`|%[A-Z_]*[G-Z][A-Z_]*%"),
		"the variable has no value here: write the whole path, as in /mnt/disk1"},
	{regexp.MustCompile(`[{}*?]|\w\[[^]]*\]|\d\.\.+\d`),
		"write a range with numbers and three dots, as in /mnt/disk{1...4}"},
	{regexp.MustCompile(`^~`), "only a shell expands ~: write the whole path, as in /home/NAME/data"},
	{regexp.MustCompile(`^\[\w*\]`), "the tags before a path are [DISK], [SSD], [ARCHIVE] and [RAM_DISK]"},
	{regexp.MustCompile(`^[A-Za-z]:|\\`), "write a path of this system without backslashes, as in /mnt/disk1"},
	{regexp.MustCompile(`(^|\s)(#(\s|$)|--\w)`), "write only the path, without a comment or a flag"},
	{regexp.MustCompile(`[,;:\s]\.*/[^/]|[,;]$|\d,\w*\d$`),
		"name one folder at a time, or a range, as in /mnt/disk{1...4}"},
}

// Parse returns the paths that the texts stand for: /data{08...10} is /data08, /data09 and /data10, and [DISK]/data and
// file:///data are /data. The URL of a folder on a machine of a cluster only has its ranges expanded.
func Parse(texts ...string) (dirs []string, _ error) {
	for _, text := range texts {
		// The URLs that an error gives may be pasted into a setting, which has commas between folders.
		if first, rest, ok := strings.Cut(text, " file:///"); ok && strings.HasPrefix(first, "file:///") {
			several, err := Parse(first, "file:///"+rest)
			if err != nil {
				return nil, err
			}
			dirs = append(dirs, several...)
			continue
		}
		names, err := expandRanges(text)
		if err != nil {
			return nil, err
		}
		if names[0] != text && hasData(text) {
			return nil, errDataUnderName(text, []string{text})
		}
		for _, name := range names {
			dir, err := path(name)
			if dir != name && hasData(name) {
				return nil, errDataUnderName(text, names)
			}
			if err != nil {
				return nil, fmt.Errorf("%q: %w", text, err)
			}
			dirs = append(dirs, dir)
		}
	}
	return dirs, nil
}

// ParseOne is Parse for a place that takes one folder of this machine. "" stays as it is.
func ParseOne(text string) (string, error) {
	if text == "" {
		return "", nil
	}
	dirs, err := Parse(text)
	if err != nil {
		return "", err
	}
	if len(dirs) > 1 || machineURL.MatchString(dirs[0]) {
		return "", fmt.Errorf("%q: name one folder of this machine", text)
	}
	return dirs[0], nil
}

// expandRanges returns text once for each combination of the numbers in its ranges.
func expandRanges(text string) ([]string, error) {
	names := []string{""}
	rest := text
	for _, match := range numberRange.FindAllStringSubmatch(text, -1) {
		from, _ := strconv.Atoi(match[1]) // the pattern matches only digits
		to, _ := strconv.Atoi(match[2])
		if to < from || to-from >= maxRange {
			return nil, fmt.Errorf("the range %s must ascend, and have at most %d numbers", match[0], maxRange)
		}
		if len(names)*(to-from+1) > maxFolders {
			return nil, fmt.Errorf("%q stands for more than the limit of %d folders", text, maxFolders)
		}
		var between string
		between, rest, _ = strings.Cut(rest, match[0])
		var longer []string
		for _, name := range names {
			for number := from; number <= to; number++ {
				width := len(match[1]) // the leading zeros of the first number count
				longer = append(longer, fmt.Sprintf("%s%s%0*d", name, between, width, number))
			}
		}
		names = longer
	}
	for i := range names {
		names[i] += rest
	}
	return names, nil
}

// path returns the path that a name without ranges stands for.
func path(name string) (string, error) {
	if machineURL.MatchString(name) {
		return name, nil
	}
	name = storageTag.ReplaceAllString(usertext.Trim(name), "")
	afterScheme, isURL := strings.CutPrefix(name, "file:")
	if !isURL && strings.Contains(name, "://") {
		return "", errors.New("write a path, or a URL that begins with file:///")
	}
	isEscaped := isURL && !strings.ContainsAny(name, "{}*$,\\\"")
	for _, m := range misspellings {
		if !isEscaped && m.pattern.MatchString(afterScheme) {
			return "", fmt.Errorf("%s. A folder that really has this name is %s", m.advice, fileURL(afterScheme))
		}
	}
	switch {
	case name == "":
		return "", errors.New("the path is empty")
	case !isURL:
		return name, nil
	}
	u, err := url.Parse(name)
	isLocal := err == nil && (u.Host == "" || u.Host == "localhost")
	if !isLocal || !strings.HasPrefix(u.Path, "/") || strings.ContainsAny(name, "?#") {
		return "", errors.New("write the URL with three slashes, as in file:///mnt/disk1, or write a plain path")
	}
	return u.Path, nil
}
