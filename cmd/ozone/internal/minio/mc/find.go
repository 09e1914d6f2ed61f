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

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/text/unicode/norm"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// filter are the flags that select files and objects. These must meet all conditions.
type filter struct {
	regex, older, newer, larger, smaller string
	names, paths, exclude                []string // one pattern of each list has to match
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

// appendNonEmpty is nonEmpty for a flag that can be repeated.
func appendNonEmpty(list *[]string) func(string) error {
	return func(value string) error {
		*list = append(*list, value)
		return new(nonEmpty).Set(value)
	}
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
	above, largerErr := parseSize(cmp.Or(q.larger, "0"))
	below, smallerErr := parseSize(cmp.Or(q.smaller, "0"))
	if err := cmp.Or(olderErr, newerErr, largerErr, smallerErr); err != nil {
		return nil, err
	}
	for _, pattern := range q.names {
		if _, err := path.Match(pattern, ""); err != nil { // only tests the syntax of the pattern
			return nil, fmt.Errorf("--name: %w", err)
		}
	}
	expression, err := regexp.Compile(q.regex)
	if err != nil {
		return nil, fmt.Errorf("--regex: %w", err)
	}
	matchesPath := wildcards(q.paths...)
	excluded := wildcards(q.exclude...)
	return func(name string, e entry) bool {
		matchesName := func(pattern string) bool {
			matches, _ := path.Match(norm.NFC.String(pattern), norm.NFC.String(path.Base(name))) // the pattern is valid
			return matches
		}
		switch {
		case len(q.names) > 0 && !slices.ContainsFunc(q.names, matchesName):
			return false
		case len(q.paths) > 0 && !matchesPath(name):
			return false
		case excluded(name):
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

func (s *session) newFindCommand() *cobra.Command {
	var conditions filter
	var program string
	cmd := command("find ALIAS[/BUCKET[/PREFIX]]...", "Print the paths of objects that meet all conditions",
		func(ctx context.Context, args []string) error { return s.runFind(ctx, args, &conditions, program) })
	f := cmd.Flags()
	f.Func("name", "`pattern` of the names, such as *.jpg; can be repeated", appendNonEmpty(&conditions.names))
	f.Func("path", "`pattern` of the paths, such as */2026/*.jpg; can be repeated", appendNonEmpty(&conditions.paths))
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
	checkIgnore := ambiguity("--ignore", conditions.exclude...)
	checkName := ambiguity("--name", conditions.names...)
	checkPath := ambiguity("--path", conditions.paths...)

	visit := func(ctx context.Context, t target, object minio.ObjectInfo) error {
		fullPath := t.alias + "/" + t.bucket + "/" + object.Key
		paths := pathsOf(fullPath, startPaths)
		if slices.ContainsFunc(paths, ignored) {
			return nil
		}
		// As in MinIO's client, the conditions see only the part below the start path.
		below := pathBelow(startPaths, fullPath)
		if !meetsConditions(below, entry{object.Size, object.LastModified}) {
			if err := cmp.Or(checkName(path.Base(below)), checkPath(below)); err != nil {
				return fmt.Errorf("%s: %w", fullPath, err)
			}
			return nil
		}
		for _, name := range paths {
			if err := checkIgnore(name); err != nil {
				return fmt.Errorf("%s: %w", fullPath, err)
			}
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

// pathsOf returns what --ignore sees of an object: its full path, and its paths relative to those at which the search
// started. In a search of alias/bucket, both tmp/* and alias/bucket/tmp/* match the key tmp/a.
func pathsOf(fullPath string, startPaths []string) []string {
	paths := []string{fullPath}
	for _, start := range startPaths {
		if relative, ok := strings.CutPrefix(fullPath, strings.TrimSuffix(start, "/")+"/"); ok && relative != "" {
			paths = append(paths, relative)
		}
	}
	return paths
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
