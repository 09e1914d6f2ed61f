// Package fs provides "ozone fs", which works with keys as "hadoop fs" does with files: the same verbs,
// output and exit codes. A folder is a common prefix of some keys that ends with a slash. An empty key
// that ends with a slash is an empty folder, as for other S3 clients.
package fs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

const long = `Work with keys as "hadoop fs" does with files. Paths are of the form

  /vol1/bucket1/dir/file                      at the configured metadata server
  ofs://om.example.com/vol1/bucket1/dir/file  at that metadata server
  o3fs://bucket1.vol1/dir/file                in one bucket
  s3://photos/dir/file                        in an S3 bucket

  ozone fs -mkdir -p /vol1/bucket1/logs
  ozone fs -put -f app.log /vol1/bucket1/logs/
  ozone fs -ls -R /vol1/bucket1
  ozone fs -cat /vol1/bucket1/logs/app.log

Flags of every command, such as --om, come before the verb. As in Hadoop, the exit code is 1 if a
path failed, and "-test" answers with its exit code. The verbs:

`

// verb is a command such as -ls.
type verb struct {
	names       []string // the first one is shown
	usage       string
	short       string
	flags       string // the flags that it accepts, separated by spaces
	least, most int    // the number of paths; most 0: any
	run         commandFunc
}

// commandFunc runs a command of "ozone fs" with its flags and its other arguments.
type commandFunc func(ctx context.Context, f *files, given flags, args []string) error

// flags are the flags of a command line, without their dash.
type flags []string

func (given flags) has(name string) bool { return slices.Contains(given, name) }

func (given flags) hasAny(names ...string) bool {
	return slices.ContainsFunc(names, given.has)
}

// verbs returns all verbs. The columns are: the names, the usage, the description, the accepted flags, the least and
// the most number of arguments (most 0: no limit), and the implementation.
func verbs() []verb {
	return []verb{
		{[]string{"ls"}, "[-d] [-h] [-C] [-R] <path>...", "list folders", "d h C R", 0, 0, list},
		{[]string{"mkdir"}, "[-p] <path>...", "create folders, buckets and volumes", "p", 1, 0, makeFolders},
		{[]string{"put", "copyFromLocal"}, "[-f] <local file>... <path>", "store local files; - is standard input",
			"f d l", 2, 0, put},
		{[]string{"get", "copyToLocal"}, "[-f] <path>... <local file>", "fetch into local files",
			"f ignoreCrc crc", 1, 0, get},
		{[]string{"cat", "text"}, "<path>...", "print files", "ignoreCrc", 1, 0, printWhole},
		{[]string{"head"}, "<path>", "print the first KiB", "", 1, 1, printHead},
		{[]string{"tail"}, "<path>", "print the last KiB", "", 1, 1, printTail},
		{[]string{"rm"}, "[-f] [-r] [-skipTrash] [-safely] <path>...",
			"delete files, with -r also folders; -safely asks if there are more than 100 files",
			"f r R skipTrash safely", 1, 0, remove},
		{[]string{"rmdir"}, "<path>...", "delete empty folders", "ignore-fail-on-non-empty", 1, 0, removeFolders},
		{[]string{"mv"}, "<path>... <path>", "rename files and folders within a bucket", "", 2, 0, move},
		{[]string{"cp"}, "[-f] <path>... <path>", "copy files and folders", "f d", 2, 0, copyFiles},
		{[]string{"touch", "touchz"}, "<path>...", "create empty files", "c", 1, 0, touch},
		{[]string{"du"}, "[-s] [-h] <path>...", "show sizes, without and with replicas", "s h x", 1, 0, diskUsage},
		{[]string{"count"}, "[-h] <path>...", "count folders, files and bytes", "h", 1, 0, count},
		{[]string{"df"}, "[-h]", "show the space of the store", "h", 0, 1, diskFree},
		{[]string{"stat"}, "[format] <path>...",
			"show %b size, %F type, %n name, %o block size, %r replicas, %u owner, %y date", "", 1, 0, stat},
		{[]string{"test"}, "-d|-e|-f|-s|-z <path>",
			"succeed if the path is a folder, exists, is a file, is not empty, is empty", "d e f s z", 1, 1, test},
		{[]string{"checksum"}, "<path>...", "show the ETags", "", 1, 0, checksum},
		{[]string{"createSnapshot"}, "<bucket> [name]", "create a snapshot", "", 1, 2, onBucket(createSnapshot)},
		{[]string{"renameSnapshot"}, "<bucket> <name> <new name>", "rename a snapshot", "", 3, 3,
			onBucket(renameSnapshot)},
		{[]string{"deleteSnapshot"}, "<bucket> <name>", "delete a snapshot", "", 2, 2, onBucket(deleteSnapshot)},
	}
}

// adviceFor returns what to use in place of a verb, or a verb with a flag, that does not exist here.
func adviceFor(name string) string {
	switch name {
	case "chmod", "chown", "chgrp", "getfacl", "setfacl", "setfattr", "getfattr":
		return `access is controlled by policies: "ozone mc anonymous"`
	case "setrep":
		return `the replication is set when a key is written: "ozone sh key put"`
	case "expunge":
		return `deleted keys are kept for undo, not in a trash: "ozone sh bucket purge-history" erases them`
	case "appendToFile", "truncate", "concat":
		return `keys are written as a whole: "ozone fs -put"`
	case "count -q":
		return `"ozone sh volume info" and "ozone sh bucket info" show the quotas`
	case "cp -p", "put -p", "copyFromLocal -p", "get -p", "copyToLocal -p":
		return "times, owners and permissions are not preserved: leave out -p"
	case "getmerge":
		return `use "ozone fs -cat"`
	case "find":
		return `use "ozone fs -ls -R"`
	case "moveFromLocal":
		return `use "ozone fs -put"`
	case "moveToLocal":
		return `use "ozone fs -get"`
	}
	return ""
}

// NewCommand returns "ozone fs".
func NewCommand(s *cli.Session) *cobra.Command {
	var help strings.Builder
	help.WriteString(long)
	for _, v := range verbs() {
		fmt.Fprintf(&help, "  -%s %s\n        %s\n", v.names[0], v.usage, v.short)
	}
	return &cobra.Command{
		Use:                "fs -<verb> [flags] [path...]",
		Short:              "Work with keys as with files, with the verbs of \"hadoop fs\"",
		Long:               strings.TrimRight(help.String(), "\n"),
		DisableFlagParsing: true, // these flags use one dash
		RunE: func(cmd *cobra.Command, args []string) error {
			// In "--om host -ls -R /", the global flags stand before the verb. The rest belongs to the verb.
			at := verbIndex(args, cmd.Root().PersistentFlags())
			if err := cmd.Root().PersistentFlags().Parse(args[:at]); err != nil {
				return cli.Usagef("%v", err)
			}
			hasHelpFlag, _ := cmd.Root().PersistentFlags().GetBool("help")
			hasVerb := at < len(args) && args[at] != "-help"
			if hasHelpFlag || !hasVerb {
				return cmd.Help()
			}
			return run(cmd.Context(), s, strings.TrimPrefix(args[at], "-"), args[at+1:])
		},
	}
}

// verbIndex returns the position of the verb, which follows the global flags, or len(args) if there is no verb.
func verbIndex(args []string, global *pflag.FlagSet) int {
	for i := 0; i < len(args); i++ {
		if isVerb(args[i]) {
			return i
		}
		flag := global.Lookup(strings.TrimPrefix(args[i], "--"))
		takesValue := flag != nil && flag.NoOptDefVal == "" // pflag sets NoOptDefVal for switches such as --verbose
		if takesValue {
			i++ // the value is no verb, even in "--conf test"
		}
	}
	return len(args)
}

// isVerb reports whether an argument looks like a verb such as -ls, and not like a global flag or its value. An unknown
// word with one dash counts as a verb, so that it is reported as an unknown command.
func isVerb(arg string) bool {
	name, dash := strings.CutPrefix(arg, "-")
	switch {
	case findVerb(name) != nil:
		return true
	case !dash || len(name) <= 1: // a value, or a short flag such as -h
		return false
	}
	isGlobalFlag := name[0] == '-' || name[0] == 'D' // such as --verbose or -Dkey=value
	return !isGlobalFlag
}

// isFlag reports whether an argument after the verb is a flag. A single dash stands for standard input.
func isFlag(arg string) bool { return strings.HasPrefix(arg, "-") && arg != "-" }

func findVerb(name string) *verb {
	for _, v := range verbs() {
		if slices.Contains(v.names, name) {
			return &v
		}
	}
	return nil
}

// run runs a verb with its flags and paths.
func run(ctx context.Context, s *cli.Session, name string, args []string) error {
	v := findVerb(name)
	if v == nil {
		if advice := adviceFor(name); advice != "" {
			return ozerr.New(ozerr.NotSupported, "ozone fs -%s: %s", name, advice)
		}
		return cli.Usagef("-%s: Unknown command", name)
	}
	var given flags
	for len(args) > 0 && isFlag(args[0]) {
		flag := args[0][1:]
		args = args[1:]
		if flag == "-" { // "--" ends the flags
			break
		}
		if !slices.Contains(strings.Fields(v.flags), flag) {
			if advice := adviceFor(name + " -" + flag); advice != "" {
				return ozerr.New(ozerr.NotSupported, "ozone fs -%s -%s: %s", name, flag, advice)
			}
			return cli.Usagef("-%s: Illegal option -%s\nUsage: ozone fs -%s %s", name, flag, name, v.usage)
		}
		given = append(given, flag)
	}
	tooMany := v.most > 0 && len(args) > v.most // 0 means no limit
	if len(args) < v.least || tooMany {
		return cli.Usagef("-%s: %d paths are the wrong number\nUsage: ozone fs -%s %s", name, len(args), name, v.usage)
	}
	host, err := omOf(args)
	if err != nil {
		return err
	}
	defer s.LimitMemory(ctx)()
	return s.WithCluster(ctx, host, func(ctx context.Context, c cli.Cluster) error {
		f := &files{store: c, session: s, verb: name}
		// A verb such as -test answers with an exit code alone. Other errors are printed, and counted in f.failures.
		err := v.run(ctx, f, given, args)
		if code, ok := errors.AsType[cli.ExitCode](err); ok {
			return code
		}
		if err != nil {
			f.reportFailure(err)
		}
		if f.failures.Load() > 0 {
			return cli.ExitCode(1)
		}
		return nil
	})
}
