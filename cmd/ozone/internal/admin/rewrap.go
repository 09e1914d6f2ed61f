package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

func newRewrapCommand(s *cli.Session) *cobra.Command {
	var dryRun bool
	var keep []string
	cmd := &cobra.Command{
		Use:   "rewrap",
		Short: "Move all objects and secrets to the newest keys, so that old keys can be removed",
		Long: `Encrypt the data keys of all versions, history, snapshots, forks and uploads with the first key in
sse.key, or with the newest version of their key in Vault. Also encrypt the users' secrets with the
first key in secret.key. docs/guides/secrets.md has the whole procedures.

The store keeps serving, no content is rewritten, and clients see no change. You can interrupt the
command and run it again. At the end, it says what still needs each encryption key.

  ozone admin rewrap
  ozone admin rewrap --dry-run`,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			uses, err := c.CountKeyUses(ctx)
			if err == nil && !dryRun {
				// All three steps run even if one fails, and the first error is returned.
				secretsErr := resealSecrets(ctx, s, c)
				uses, err = rewrapDataKeys(ctx, s, c, uses)
				checkErr := checkAllReplaced(ctx, c, uses, keep)
				err = cmp.Or(secretsErr, err, checkErr)
			}
			for _, line := range uses.GetDescriptions() {
				fmt.Fprintln(s.Out, line)
			}
			return err
		}),
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only say what needs each encryption key")
	cmd.Flags().StringSliceVar(&keep, "keep", nil, "the `ids` of further keys in sse.key that stay in use")
	return cmd
}

// resealSecrets encrypts the users' secrets with the first key in secret.key. It prints how many are done, even after a
// failure.
func resealSecrets(ctx context.Context, s *cli.Session, c cli.Cluster) error {
	result, err := c.ResealSecrets(ctx)
	if n := int(result.GetCount()); n > 0 {
		fmt.Fprintf(s.Out, "Encrypted %s with the first key in secret.key.\n", english.Plural(n, "secret", ""))
	}
	if names := result.GetUnreadable(); len(names) > 0 {
		return ozerr.New(ozerr.InvalidRequest, "no key in secret.key decrypts the secrets of %s: "+
			"put the old key back, or replace these secrets", strings.Join(names, ", "))
	}
	return err
}

// rewrapDataKeys encrypts all data keys with the newest encryption keys, with a progress bar. before counts what needs
// each encryption key. The result has the same counts after the rewrap, or is nil if they are unknown.
func rewrapDataKeys(ctx context.Context, s *cli.Session, c cli.Cluster, before *ompb.KeyUses) (*ompb.KeyUses, error) {
	var total uint64
	for _, key := range before.Keys {
		total += key.Total()
	}
	bar := cli.NewCounter(s.Err, int64(max(total, 1)), "Rewrapping")
	bar.Set(0) // starts the clock of the bar
	rewrapped, after, err := c.Rewrap(ctx, before, func(seen uint64) { bar.Set(int64(min(seen, total))) })
	bar.Close()
	fmt.Fprintf(s.Out, "Rewrapped %s.\n", english.Plural(int(rewrapped), "data key", "data keys"))
	return after, err
}

// checkAllReplaced fails if objects still need an old encryption key after a rewrap, because the operator is about to
// remove the old keys from the file sse.key. keep lists the ids of old keys that are meant to stay.
func checkAllReplaced(ctx context.Context, c cli.Cluster, uses *ompb.KeyUses, keep []string) error {
	gateways, err := c.RunningGateways(ctx)
	if err != nil {
		return err
	}
	if len(gateways) == 0 {
		return nil // only gateways know the file, so without one we cannot tell which keys are old
	}
	keysInFile := gateways[0].EncryptionKeys // any gateway will do: a rewrap needs the same keys on all

	var stillNeeded []string
	for _, key := range uses.GetKeys() {
		mayBeRemoved := isOldKey(key, keysInFile) && !slices.Contains(keep, key.KeyId)
		if mayBeRemoved && key.Total() > 0 { // Total counts what still needs the key
			stillNeeded = append(stillNeeded, key.KeyId)
		}
	}
	if len(stillNeeded) == 0 {
		return nil
	}
	// A rewrap leaves only objects with aws:kms behind. Their clients have asked for a key by its id, such as
	// "billing". These objects can move only to another key called "billing", on an earlier line of the file.
	return ozerr.New(ozerr.InvalidRequest, "objects with aws:kms still need their old keys: put a new key with the "+
		"same id before each, or leave them in sse.key and add --keep %s", strings.Join(stillNeeded, ","))
}

// isOldKey reports whether key is one of the keys that an operator would remove from the file sse.key after a key
// rotation. keysInFile has the fingerprint "id:checksum" of each line.
//
// The file has no dates, but a new key is added either at the top, or above a key with the same id. With the lines
// a:1, b:2, b:3 and c:4, the old keys are b:3 and c:4.
func isOldKey(key *ompb.KeyUse, keysInFile []string) bool {
	position := slices.Index(keysInFile, key.Fingerprint())
	if position < 0 { // not in the file, so there is nothing to remove
		return false
	}
	if position == 0 { // the top key is new
		return false
	}
	hasSameID := func(fingerprint string) bool { return strings.HasPrefix(fingerprint, key.KeyId+":") }
	replacesAnother := slices.ContainsFunc(keysInFile[position+1:], hasSameID)
	return !replacesAnother
}
