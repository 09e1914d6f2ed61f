package cli

import (
	"context"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

// completeTimeout limits the time between the tab key and the suggestions.
const completeTimeout = 2 * time.Second

// DefaultListLength is the number of entries in a listing without flags, and of suggestions.
const DefaultListLength = 100

// Level is the last part that a URI argument may have.
type Level int

// The parts of a URI.
const (
	VolumeLevel Level = iota + 1
	BucketLevel
	KeyLevel
)

// CompleteURI completes the first argument of a command with the names of volumes, buckets
// and keys, down to the given level. If om does not answer there are no suggestions and no
// error.
func (s *Session) CompleteURI(deepest Level) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 { // the arguments after the URI are files or new names
			return nil, cobra.ShellCompDirectiveDefault
		}
		a, err := parseURI(typed)
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		quiet := *s
		quiet.Err = io.Discard
		ctx, cancel := context.WithTimeout(cmd.Context(), completeTimeout)
		defer cancel()
		var found []string
		_ = quiet.WithCluster(ctx, a.Host, func(ctx context.Context, c Cluster) error {
			found, err = candidates(ctx, c, a, typed, deepest)
			return err
		})
		directive := cobra.ShellCompDirectiveNoFileComp
		if len(found) == 1 && strings.HasSuffix(found[0], "/") {
			directive |= cobra.ShellCompDirectiveNoSpace // the URI goes on after the slash
		}
		return found, directive
	}
}

// candidates returns the completions of typed, whose parsed form is a.
// deepest is the kind of name that the command expects. Names above that level get a slash, so that the user can go on.
func candidates(ctx context.Context, c Cluster, a URI, typed string, deepest Level) ([]string, error) {
	at := typedLevel(a, typed)
	if at > deepest {
		return nil, nil
	}
	slash := ""
	if at < deepest {
		slash = "/"
	}
	var names []string
	var begun string // the end of typed, which the names replace
	switch at {
	case VolumeLevel:
		begun = a.Volume
		page, _, err := c.ListVolumes(ctx, begun, "", DefaultListLength)
		if err != nil {
			return nil, err
		}
		for _, v := range page {
			names = append(names, v.Name+slash)
		}
	case BucketLevel:
		begun = a.Bucket
		o := client.ListBucketsOptions{Volume: a.Volume, Prefix: begun, Limit: DefaultListLength}
		page, _, err := c.ListBuckets(ctx, o)
		if err != nil {
			return nil, err
		}
		for _, b := range page {
			names = append(names, b.NameIn(o.Volume)+slash)
		}
	case KeyLevel:
		begun = a.Key
		page, err := c.ListObjects(ctx, a.BucketRef(),
			client.ListOptions{Prefix: begun, Delimiter: "/", Limit: DefaultListLength})
		if err != nil {
			return nil, err
		}
		names = page.CommonPrefixes
		for _, k := range page.Objects {
			names = append(names, k.Key)
		}
	}
	head := strings.TrimSuffix(typed, begun)
	for i := range names {
		names[i] = head + names[i]
	}
	return names, nil
}

// typedLevel returns which kind of name the user is typing: "vol" is at VolumeLevel, "vol/" and "vol/b" are at
// BucketLevel, and "vol/b/" is at KeyLevel. a is the parsed form of typed.
func typedLevel(a URI, typed string) Level {
	endsWithSlash := strings.HasSuffix(typed, "/")
	bucketIsComplete := a.Bucket != "" && endsWithSlash
	volumeIsComplete := a.Volume != "" && endsWithSlash
	switch {
	case a.Key != "" || bucketIsComplete:
		return KeyLevel
	case a.Bucket != "" || volumeIsComplete:
		return BucketLevel
	}
	return VolumeLevel
}
