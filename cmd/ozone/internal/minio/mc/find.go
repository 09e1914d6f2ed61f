package mc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// filter are the flags that select files and objects. These must meet all conditions.
type filter struct {
	name, path, regex, older, newer, larger, smaller string
	exclude                                          []string
}

// nonEmpty is a flag that refuses an empty value. Otherwise an unset variable in a script would select everything.
type nonEmpty string

func (v *nonEmpty) String() string { return string(*v) }

func (*nonEmpty) Type() string { return "string" }

func (v *nonEmpty) Set(value string) error {
	if value == "" {
		return errors.New("the value must not be empty")
	}
	*v = nonEmpty(value)
	return nil
}

func (q *filter) addAges(f *pflag.FlagSet) {
	f.Var((*nonEmpty)(&q.older), "older-than", "`age`, such as 12h or 7d")
	f.Var((*nonEmpty)(&q.newer), "newer-than", "`age`, such as 12h or 7d")
}

func (q *filter) hasAges() bool { return q.older != "" || q.newer != "" }

// timeAgo returns the time that is an age such as 7d before now, or the zero time for "".
func timeAgo(now time.Time, age string) (time.Time, error) {
	if age == "" {
		return time.Time{}, nil
	}
	d, err := conf.ParseDuration(age)
	if err != nil {
		return time.Time{}, fmt.Errorf("%q is not an age such as 12h or 7d", age)
	}
	return now.Add(-d), nil
}

// matcher returns a function that reports whether a file or an object meets the conditions.
func (q *filter) matcher(now time.Time) (func(name string, e entry) bool, error) {
	before, olderErr := timeAgo(now, q.older)
	after, newerErr := timeAgo(now, q.newer)
	above, largerErr := humanize.ParseBytes(cmp.Or(q.larger, "0"))
	below, smallerErr := humanize.ParseBytes(cmp.Or(q.smaller, "0"))
	if err := cmp.Or(olderErr, newerErr, largerErr, smallerErr); err != nil {
		return nil, err
	}
	if _, err := path.Match(q.name, ""); err != nil { // only tests the syntax of the pattern
		return nil, fmt.Errorf("--name: %w", err)
	}
	expression, err := regexp.Compile(q.regex)
	if err != nil {
		return nil, fmt.Errorf("--regex: %w", err)
	}
	pathPattern := wildcards(q.path)
	excluded := wildcards(q.exclude...)
	return func(name string, e entry) bool {
		matches, _ := path.Match(q.name, path.Base(name)) // the pattern is valid
		switch {
		case q.name != "" && !matches:
			return false
		case q.path != "" && !pathPattern.MatchString(name):
			return false
		case len(q.exclude) > 0 && excluded.MatchString(name):
			return false
		case q.older != "" && !e.modified.Before(before):
			return false
		case q.newer != "" && !e.modified.After(after):
			return false
		case q.larger != "" && uint64(e.size) <= above:
			return false
		case q.smaller != "" && uint64(e.size) >= below:
			return false
		}
		return expression.MatchString(name) // without --regex, everything matches
	}, nil
}

// wildcards returns a regular expression that matches a whole name against any of the patterns. In a pattern, ? stands
// for one character, and * for any text, including slashes.
func wildcards(patterns ...string) *regexp.Regexp {
	var alternatives []string
	for _, pattern := range patterns {
		quoted := regexp.QuoteMeta(string([]rune(pattern))) // a byte that is not UTF-8 becomes U+FFFD, as in names
		alternatives = append(alternatives, strings.NewReplacer(`\*`, ".*", `\?`, ".").Replace(quoted))
	}
	return regexp.MustCompile("(?s)^(" + strings.Join(alternatives, "|") + ")$")
}

// listedPatterns returns what the patterns would match if their commas separated patterns. A command refuses a file
// that only this reading excludes, because it would upload or delete what the user means to protect.
func listedPatterns(patterns []string) *regexp.Regexp {
	var parts []string
	for _, pattern := range patterns {
		if !strings.Contains(pattern, ",") {
			continue
		}
		for part := range strings.SplitSeq(pattern, ",") {
			if part = strings.TrimSpace(part); strings.Trim(part, "*") != "" { // nobody lists *, so *,v is no list
				parts = append(parts, part)
			}
		}
	}
	return wildcards(parts...)
}

var errListOfPatterns = errors.New("only a part of a pattern matches this name: " +
	"repeat the flag for several patterns, or write ? for a comma within one")

func (s *session) newFindCommand() *cobra.Command {
	var conditions filter
	var program string
	cmd := command("find ALIAS[/BUCKET[/PREFIX]]...", "Print the paths of objects that meet all conditions",
		func(ctx context.Context, args []string) error { return s.runFind(ctx, args, &conditions, program) })
	f := cmd.Flags()
	f.Var((*nonEmpty)(&conditions.name), "name", "`pattern` of the names, such as *.jpg")
	f.Var((*nonEmpty)(&conditions.path), "path", "`pattern` of the paths, such as */2026/*.jpg")
	f.Var((*nonEmpty)(&conditions.regex), "regex", "regular `expression` that the paths contain")
	f.StringArrayVar(&conditions.exclude, "ignore", nil, "`pattern` of paths to omit; can be repeated")
	conditions.addAges(f)
	f.Var((*nonEmpty)(&conditions.larger), "larger", "`size`, such as 10MiB")
	f.Var((*nonEmpty)(&conditions.smaller), "smaller", "`size`, such as 10MiB")
	f.StringVar(&program, "exec", "",
		"run a `command` for each object; {} is its path, {base} its name, and {dir} its folder")
	return cmd
}

// runFind prints the objects below startPaths that meet the conditions. If program is set (--exec), it runs that
// program for each such object instead.
func (s *session) runFind(ctx context.Context, startPaths []string, conditions *filter, program string) error {
	meetsConditions, err := conditions.matcher(time.Now())
	if err != nil {
		return err
	}
	ignored := wildcards(conditions.exclude...) // the patterns of --ignore
	listed := listedPatterns(conditions.exclude)

	visit := func(ctx context.Context, t target, object minio.ObjectInfo) error {
		fullPath := t.alias + "/" + t.bucket + "/" + object.Key
		// As in MinIO's client, the conditions see only the part below the start path.
		if !meetsConditions(pathBelow(startPaths, fullPath), entry{object.Size, object.LastModified}) {
			return nil
		}
		// meetsConditions has applied --ignore only to that relative path. Users may also write a pattern for the full
		// path, such as alias/bucket/tmp/*.
		if matchesEitherPath(ignored, fullPath, startPaths) {
			return nil
		}
		if matchesEitherPath(listed, fullPath, startPaths) {
			return fmt.Errorf("%s: %w", fullPath, errListOfPatterns)
		}
		if program != "" {
			return s.execute(ctx, program, fullPath)
		}
		return s.print(objectDocument(fullPath, object), "%s\n", fullPath)
	}
	return s.eachBucketOrAll(ctx, startPaths, func(ctx context.Context, t target) error {
		recursive := minio.ListObjectsOptions{Recursive: true}
		return t.each(ctx, recursive, func(object minio.ObjectInfo) error { return visit(ctx, t, object) })
	})
}

// pathBelow returns the part of name below the last argument that contains it: a.jpg for store/photos/a.jpg and the
// argument store/photos. An argument with a slash at its end does not match. Without a match, it returns all of name.
func pathBelow(args []string, name string) string {
	for _, start := range slices.Backward(args) {
		if rest, ok := strings.CutPrefix(name, start+"/"); ok {
			return rest
		}
	}
	return name
}

// matchesEitherPath reports whether pattern matches an object's full path, or its path relative to one of the paths at
// which the search started. In a search of alias/bucket, both tmp/* and alias/bucket/tmp/* match the key tmp/a.
func matchesEitherPath(pattern *regexp.Regexp, fullPath string, startPaths []string) bool {
	for _, start := range startPaths {
		relative := strings.TrimPrefix(fullPath, strings.TrimSuffix(start, "/")+"/")
		isStartItself := relative == ""
		if !isStartItself && pattern.MatchString(relative) {
			return true
		}
	}
	return pattern.MatchString(fullPath)
}

// otherPlaceholder matches what only MinIO's client replaces in --exec.
var otherPlaceholder = regexp.MustCompile(`\{(size|time|url|version)\}`)

// execute runs the command of --exec for the object with this name. A command that begins with "mc" runs inside of this
// process, with the same --config-dir and --insecure.
func (s *session) execute(ctx context.Context, command, name string) error {
	if strings.ContainsAny(command, `"'`) || otherPlaceholder.MatchString(command) {
		return errors.New("--exec: quotes, {size}, {time}, {url} and {version} are not supported; {} needs no quotes")
	}
	words := strings.Fields(command)
	if len(words) == 0 {
		return errors.New("--exec: there is no command")
	}
	for i := range words {
		words[i] = strings.NewReplacer("{}", name, "{base}", path.Base(name), "{dir}", path.Dir(name)).Replace(words[i])
	}
	if words[0] == "mc" {
		global := []string{"--config-dir", s.configDir, fmt.Sprint("--insecure=", s.insecure)}
		if code := Main(ctx, append(global, words[1:]...), s.in, s.out, s.errs, s.getenv); code != 0 {
			return fmt.Errorf("the command failed for %s", name)
		}
		return nil
	}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Stdin = s.in
	cmd.Stdout = cli.Raw(s.out)
	cmd.Stderr = cli.Raw(s.errs)
	return cmd.Run()
}
