package sh

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

// listOptions are the flags that every listing of the shell has.
type listOptions struct {
	limit         cli.Limit
	start, prefix string
}

func (o *listOptions) addFlags(cmd *cobra.Command, noun string) {
	f := cmd.Flags()
	o.limit.AddFlags(f, "length", "l", cli.DefaultListLength, noun)
	f.StringVarP(&o.start, "start", "s", "", "list only what comes after this `name`")
	f.StringVarP(&o.prefix, "prefix", "p", "", "list only names that begin with this `prefix`")
}

// printPages prints a listing from --start on. om applies --prefix.
func printPages[T, JSON any](s *cli.Session, o listOptions, pages cli.Pages[T, string], show func(T) JSON) error {
	pages.After = o.start
	return cli.PrintPages(s, pages, o.limit, show)
}

// printSlice prints a listing that om returns as a whole. It applies --start and --prefix itself.
func printSlice[T, JSON any](s *cli.Session, o listOptions, items []T, name func(T) string, show func(T) JSON) error {
	return printPages(s, o, cli.Pages[T, string]{
		Fetch: func(string, int) ([]T, bool, error) { return items, false, nil },
		Keep:  func(item T) bool { return name(item) > o.start && strings.HasPrefix(name(item), o.prefix) },
	}, show)
}
