package debug

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

func newReplicasCommand(s *cli.Session) *cobra.Command {
	var all bool
	verify := &cobra.Command{
		Use:   "verify <bucket-uri>[/key]",
		Short: "Read every replica of a key, or of all keys of a bucket, and compare it with its checksums",
		Long: `Read every replica of a key, or of all keys of a bucket, and compare it with its checksums. Bad
replicas are replaced afterwards. Datanodes do the same in the background, but slowly.

  ozone debug replicas verify vol1/bucket1/notes.txt
  ozone debug replicas verify --all-results vol1/bucket1`,
		RunE: s.OnURI(cli.ParsePrefix, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			return verifyReplicas(ctx, a, all, c, s)
		}),
	}
	f := verify.Flags()
	f.BoolVar(&all, "all-results", false, "also print the keys whose replicas are valid")
	f.Bool("checksums", true, "no effect: checksums are always verified")
	f.Bool("block-existence", true, "no effect: a missing block is always found")
	return cli.NewGroup("replicas", "Verify replicas",
		"Verify replicas.\n\n  ozone debug replicas verify vol1/bucket1/notes.txt", verify)
}

// The results, in Ozone's form.
type (
	keyResult struct {
		Volume string        `json:"volumeName"`
		Bucket string        `json:"bucketName"`
		Name   string        `json:"name"`
		Blocks []blockResult `json:"blocks"`
		Pass   bool          `json:"pass"`
	}
	blockResult struct {
		Container uint64          `json:"containerID"`
		Local     uint64          `json:"blockID,string"`
		Replicas  []replicaResult `json:"replicas"`
	}
	replicaResult struct {
		Datanode string `json:"datanode"`
		Pass     bool   `json:"pass"`
		Failure  string `json:"failure,omitempty"`
	}
)

// verifyReplicas verifies the key in the URI, or else all keys of its bucket. It prints the keys that have a bad
// replica, and fails if there are any. With all, it prints the good keys too.
func verifyReplicas(ctx context.Context, a cli.URI, all bool, c cli.Cluster, s *cli.Session) error {
	result := struct {
		Keys []keyResult `json:"keys"`
		Pass bool        `json:"pass"`
	}{Keys: []keyResult{}, Pass: true}
	verify := func(name string) error {
		ref := a.KeyRef()
		ref.Key = name
		o, err := c.GetObject(ctx, ref, "")
		if err != nil {
			return err
		}
		checks, err := c.VerifyReplicas(ctx, o)
		if err != nil {
			return err
		}
		k := keyResult{Volume: a.Volume, Bucket: a.Bucket, Name: name, Blocks: blockResults(checks), Pass: true}
		for _, check := range checks {
			k.Pass = k.Pass && check.Err == nil
		}
		result.Pass = result.Pass && k.Pass
		if all || !k.Pass {
			result.Keys = append(result.Keys, k)
		}
		return nil
	}
	var err error
	if a.Key != "" {
		err = verify(a.Key)
	} else {
		err = cli.Objects(ctx, c, a.BucketRef(), "").Each(func(k client.ObjectInfo) error {
			err := verify(k.Key)
			if ozerr.CodeOf(err) == ozerr.KeyNotFound { // deleted since it was listed
				return nil
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	if err := cli.PrintJSON(s.Out, result); err != nil {
		return err
	}
	if !result.Pass {
		return ozerr.New(ozerr.ChecksumMismatch,
			"some replicas are not valid; \"ozone admin status\" shows when they have been replaced")
	}
	return nil
}

// blockResults groups the checks by block.
// The checks of one block must follow each other.
func blockResults(checks []client.ReplicaCheck) []blockResult {
	blocks := []blockResult{}
	sameBlock := func(a, b client.ReplicaCheck) bool { return a.Container == b.Container && a.Local == b.Local }
	for i, check := range checks {
		if i == 0 || !sameBlock(check, checks[i-1]) {
			blocks = append(blocks, blockResult{Container: check.Container, Local: check.Local})
		}
		r := replicaResult{Datanode: check.Node, Pass: check.Err == nil}
		if check.Err != nil {
			r.Failure = check.Err.Error()
		}
		b := &blocks[len(blocks)-1]
		b.Replicas = append(b.Replicas, r)
	}
	return blocks
}
