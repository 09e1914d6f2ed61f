package freon

import (
	"cmp"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon/load"
	"github.com/mini-ozone/mini-ozone/internal/conf"
)

// loadOptions are the flags of every generator except randomkeys.
type loadOptions struct {
	load.Options
	prefix string
}

func (o *loadOptions) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	cli.PositiveFlag(f, &o.Tests, "number-of-tests", "n", 1000, "number of operations, `N`")
	cli.PositiveFlag(f, &o.Threads, "threads", "t", 10, "number of concurrent operations, `N`")
	f.Var(cli.Parsed(&o.Duration, "duration", "", conf.ParseDuration), "duration",
		"run for this long instead of -n operations, such as `30s`")
	f.StringVarP(&o.prefix, "prefix", "p", "", "`prefix` of the names (default: random)")
	f.BoolVarP(&o.FailAtEnd, "fail-at-end", "f", false, "continue after a failure, and fail at the end")
}

// complete is the PreRunE of generators: it chooses a prefix.
func (o *loadOptions) complete(*cobra.Command, []string) error {
	o.prefix = cmp.Or(o.prefix, load.RandomPrefix())
	return nil
}

// keyName returns the name of the n-th key of the run.
func (o *loadOptions) keyName(n int64) string { return fmt.Sprintf("%s/%d", o.prefix, n) }

// sizeValue returns the value of a flag for the size of a key, with Ozone's units.
func sizeValue(bytes *int64) pflag.Value {
	*bytes = 10 << 10
	return cli.Parsed(bytes, "size", "10KB", conf.ParseSize)
}

// copiesFlag defines the flag --replication (-r), which sets copies to ONE or THREE. "" is the
// default of the cluster.
func copiesFlag(f *pflag.FlagSet, copies *string) {
	f.FuncP("replication", "r", "`copies` of the keys, ONE or THREE (default: as set for the bucket or the cluster)",
		func(text string) (err error) {
			*copies, err = cli.ParseCopies(text)
			return err
		})
}
