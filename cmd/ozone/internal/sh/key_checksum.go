package sh

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
)

func newKeyChecksumCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "checksum <key-uri>",
		Short: "Show the stored checksums of a key",
		Long: `Show the checksums that were stored with a key. The ETag is the MD5 of the bytes, unless the
key was uploaded in parts or encrypted.

  ozone sh key checksum vol1/bucket1/notes.txt`,
		RunE: s.OnURI(cli.ParseKey, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			k, err := c.GetObject(ctx, a.KeyRef(), "")
			if err != nil {
				return err
			}
			sums := map[string]string{"ETag": k.ETag}
			for _, sum := range k.Checksums {
				sums[sum.Algorithm] = sum.Value
			}
			return cli.PrintJSON(s.Out, struct {
				VolumeName string            `json:"volumeName"`
				BucketName string            `json:"bucketName"`
				Name       string            `json:"name"`
				DataSize   int64             `json:"dataSize"`
				Checksums  map[string]string `json:"checksums"`
			}{k.Bucket.Volume, k.Bucket.Ref().Bucket, k.Key, k.Size, sums})
		}),
	}
}
