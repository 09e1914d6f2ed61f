package freon

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/freon/load"
	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// anyOwner, as the expected owner in a call to the store, accepts a bucket whoever owns it.
const anyOwner = ""

// keyLoad holds the flags of a generator that uses the client.
type keyLoad struct {
	loadOptions
	client.BucketRef
}

// addFlags adds the common flags, --volume and --bucket. A bucket that is given as s3://NAME needs no volume.
func (k *keyLoad) addFlags(cmd *cobra.Command) {
	k.loadOptions.addFlags(cmd)
	cmd.Flags().StringVarP(&k.Volume, "volume", "v", "vol1", "`volume`, created if it does not exist")
	cmd.Flags().StringVarP(&k.Bucket, "bucket", "b", "bucket1", "`bucket`, created if it does not exist")
	cmd.PersistentPreRun = func(*cobra.Command, []string) {
		if k.Volume == cli.S3Volume || strings.HasPrefix(k.Bucket, "s3://") {
			k.BucketRef = client.S3Bucket(cli.BucketName(k.Bucket))
		}
	}
}

// key returns the n-th key of the run.
func (k *keyLoad) key(n int64) client.KeyRef {
	return client.KeyRef{BucketRef: k.BucketRef, Key: k.keyName(n)}
}

// ensureBucket creates the volume and the bucket if they do not exist.
func (k *keyLoad) ensureBucket(ctx context.Context, c cli.Cluster) error {
	o := client.CreateBucketOptions{Volume: k.Volume, Bucket: k.Bucket}
	if k.Volume == "" { // the bucket was given by its name in S3
		o.Volume = cli.S3Volume
		o.S3 = true
	} else if err := c.CreateVolume(ctx, k.Volume, ""); err != nil && !errors.Is(err, ozerr.VolumeAlreadyExists) {
		return err
	}
	_, err := c.CreateBucket(ctx, o)
	if errors.Is(err, ozerr.BucketAlreadyExists) || errors.Is(err, ozerr.BucketAlreadyOwned) {
		return nil
	}
	return err
}

// needsPrefix is the PreRunE of generators that use the keys of an earlier run.
func (k *keyLoad) needsPrefix(cmd *cobra.Command, args []string) error {
	if k.prefix == "" {
		return cli.Usagef("--prefix is required: use the prefix of the ockg run")
	}
	return k.complete(cmd, args)
}

func newKeyWriterCommand(s *cli.Session) *cobra.Command {
	var k keyLoad
	var copies string
	var size int64
	cmd := &cobra.Command{
		Use: "ockg", Aliases: []string{"ozone-client-key-generator"},
		Short: "Write keys through the client: the metadata server and datanodes",
		Long: `Write keys prefix/0, prefix/1, … through the client, as the shell does: the metadata server and
datanodes, without the S3 gateway.

  ozone freon ockg -n 10000 -t 32 -s 4KB
  ozone freon ockg -n 16 -t 2 -s 64MB -r THREE`,
		PreRunE: k.complete,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			if err := k.ensureBucket(ctx, c); err != nil {
				return err
			}
			content := load.NewContent(size)
			return k.run(ctx, s, "ockg", func(ctx context.Context, n int64) (int64, error) {
				return putKey(ctx, c, k.key(n), content, copies)
			})
		}),
	}
	k.addFlags(cmd)
	cmd.Flags().VarP(sizeValue(&size), "size", "s", "`size` of a key, such as 4096, 10KB or 64MB")
	copiesFlag(cmd.Flags(), &copies)
	return cmd
}

func newKeyVerifierCommand(s *cli.Session) *cobra.Command {
	var k keyLoad
	cmd := &cobra.Command{
		Use: "ockv", Aliases: []string{"ozone-client-key-validator"},
		Short: "Read keys that ockg wrote and verify them",
		Long: `Read the keys that an earlier "ozone freon ockg" with the same prefix wrote, and
compare every byte.

  ozone freon ockg -n 1000 -p run1
  ozone freon ockv -n 1000 -p run1`,
		PreRunE: k.needsPrefix,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			content := load.NewContent(0) // only the pattern is needed: each key is compared up to its own size
			return k.run(ctx, s, "ockv", func(ctx context.Context, n int64) (int64, error) {
				return verifyKey(ctx, c, k.key(n), content)
			})
		}),
	}
	k.addFlags(cmd)
	return cmd
}

func newKeyRemoverCommand(s *cli.Session) *cobra.Command {
	var k keyLoad
	cmd := &cobra.Command{
		Use: "ockr", Aliases: []string{"ozone-client-key-remover"},
		Short: "Delete keys that ockg wrote",
		Long: `Delete the keys that an earlier "ozone freon ockg" with the same prefix wrote.

  ozone freon ockr -n 1000 -p run1`,
		PreRunE: k.needsPrefix,
		RunE: s.OnCluster(func(ctx context.Context, c cli.Cluster, _ []string) error {
			return k.run(ctx, s, "ockr", func(ctx context.Context, n int64) (int64, error) {
				return 0, cli.DeleteKeys(ctx, c, k.BucketRef, []client.DeleteKey{{Key: k.keyName(n), MustExist: true}})
			})
		}),
	}
	k.addFlags(cmd)
	return cmd
}

// putKey writes one key. Its ETag is known in advance, so hashing takes no time.
func putKey(ctx context.Context, c cli.Cluster, ref client.KeyRef, content *load.Content,
	replication string) (int64, error) {
	finish := func(int64) (client.Digests, error) { return client.Digests{ETag: content.ETag()}, nil }
	_, err := c.PutObject(ctx, ref, content.Reader(),
		client.PutOptions{Storage: client.ReplicationConfig{Replication: replication}, Finish: finish})
	return content.Size, err
}

// verifyKey reads a key, compares its bytes with the pattern of content, and returns its size.
func verifyKey(ctx context.Context, c cli.Cluster, ref client.KeyRef, content *load.Content) (int64, error) {
	object, err := c.GetObject(ctx, ref, anyOwner)
	if err != nil {
		return 0, err
	}
	const toTheEnd = -1
	verifier := content.Verifier()
	body := c.ReadObject(ctx, object, 0, toTheEnd)
	_, err = body.WriteTo(verifier)
	err = errors.Join(err, body.Close())
	if err == nil {
		err = verifier.Close(object.Size)
	}
	if errors.Is(err, load.ErrContent) {
		return 0, &ozerr.Error{Code: ozerr.ChecksumMismatch, Message: ref.Key + ": " + err.Error(), Err: err}
	}
	return object.Size, err
}
