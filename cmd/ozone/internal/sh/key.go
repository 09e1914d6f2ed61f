package sh

import (
	"cmp"
	"context"
	"maps"

	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/client"
)

func newKeyCommand(s *cli.Session) *cobra.Command {
	return cli.NewGroup("key", "Put, get, list, show, delete, rename and copy keys",
		`Put, get, list, show, delete, rename and copy keys.

  ozone sh key put vol1/bucket1/notes.txt ./notes.txt
  ozone sh key get vol1/bucket1/notes.txt ./copy.txt
  tar c dir | ozone sh key put vol1/bucket1/dir.tar -
  ozone sh key list vol1/bucket1 -p dir`,
		newKeyPutCommand(s), newKeyGetCommand(s), newKeyCatCommand(s), newKeyListCommand(s), newKeyInfoCommand(s),
		newKeyDeleteCommand(s), newKeyRenameCommand(s), newKeyCopyCommand(s), newKeyChecksumCommand(s),
		newACLCommand(s, "key", "vol1/bucket1/notes.txt", cli.ParseKey, keyACL))
}

func newKeyListCommand(s *cli.Session) *cobra.Command {
	var o listOptions
	cmd := &cobra.Command{
		Use:     "list <bucket-uri>[/prefix]",
		Aliases: []string{"ls"},
		Short:   "List the keys of a bucket",
		Long: `List the keys of a bucket as a JSON array, in order of name.

  ozone sh key list vol1/bucket1
  ozone sh key list vol1/bucket1/logs/2026/
  ozone sh key list vol1/bucket1 -p logs/ -a | jq -r '.[].name'`,
		ValidArgsFunction: s.CompleteURI(cli.KeyLevel),
		RunE: s.OnURI(cli.ParsePrefix, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			show := func(k client.ObjectInfo) keyJSON { return keyJSONOf(a.BucketRef(), k) }
			return printPages(s, o, cli.Objects(ctx, c, a.BucketRef(), a.Key+o.prefix), show)
		}),
	}
	o.addFlags(cmd, "keys")
	return cmd
}

func newKeyInfoCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "info <key-uri>",
		Short: "Show a key and its blocks",
		Long: `Show a key as a JSON object, with the containers and blocks that hold its bytes.

  ozone sh key info vol1/bucket1/notes.txt`,
		RunE: s.OnURI(cli.ParseKey, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			ref := a.KeyRef()
			k, err := c.GetObject(ctx, ref, "")
			if err != nil {
				return err
			}
			locations, err := k.Locations(ctx)
			if err != nil {
				return err
			}
			return cli.PrintJSON(s.Out, keyDetailJSONOf(ref.BucketRef, k, locations))
		}),
	}
}

func newKeyDeleteCommand(s *cli.Session) *cobra.Command {
	return &cobra.Command{
		Use:   "delete <key-uri>",
		Short: "Delete a key",
		Long: `Delete a key. It prints nothing on success.

  ozone sh key delete vol1/bucket1/notes.txt`,
		RunE: s.OnURI(cli.ParseKey, func(ctx context.Context, a cli.URI, c cli.Cluster, _ []string) error {
			return cli.DeleteKeys(ctx, c, a.BucketRef(), []client.DeleteKey{{Key: a.Key, MustExist: true}})
		}),
	}
}

// keyJSON uses Ozone's field names. As in Ozone, the ETag is part of the metadata.
type keyJSON struct {
	VolumeName        string               `json:"volumeName"`
	BucketName        string               `json:"bucketName"`
	Name              string               `json:"name"`
	Owner             string               `json:"owner"`
	DataSize          int64                `json:"dataSize"`
	CreationTime      cli.Time             `json:"creationTime"`
	ModificationTime  cli.Time             `json:"modificationTime"`
	ReplicationConfig *cli.ReplicationJSON `json:"replicationConfig,omitempty"`
	Metadata          map[string]string    `json:"metadata"`
	File              bool                 `json:"file"`
}

type keyDetailJSON struct {
	keyJSON
	Tags              map[string]string `json:"tags"`
	Generation        uint64            `json:"generation"`
	OzoneKeyLocations []locationJSON    `json:"ozoneKeyLocations"`
}

type locationJSON struct {
	ContainerID uint64   `json:"containerID"`
	LocalID     uint64   `json:"localID,string"` // JavaScript and jq would round a number above 2^53
	Length      int64    `json:"length"`
	Offset      int64    `json:"offset"`
	KeyOffset   int64    `json:"keyOffset"`
	Datanodes   []string `json:"datanodes"`        // not in Ozone: the replicas or shards of the container
	Scheme      string   `json:"scheme,omitempty"` // not in Ozone: with which the container is encoded
}

func keyJSONOf(ref client.BucketRef, k client.ObjectInfo) keyJSON {
	return keyJSON{
		VolumeName:        cmp.Or(ref.Volume, cli.S3Volume),
		BucketName:        ref.Bucket,
		Name:              k.Key,
		Owner:             k.OwnerName(),
		DataSize:          k.Size,
		CreationTime:      cli.Time(k.Created),
		ModificationTime:  cli.Time(k.Modified),
		ReplicationConfig: cli.NewReplicationJSON(k.Replication, ""),
		Metadata:          metadataOf(k),
		File:              true,
	}
}

func keyDetailJSONOf(ref client.BucketRef, k client.Object, locations []client.Location) keyDetailJSON {
	d := keyDetailJSON{
		keyJSON: keyJSONOf(ref, k.ObjectInfo), Tags: k.Meta.Tags, Generation: k.Generation,
		OzoneKeyLocations: []locationJSON{},
	}
	if d.Tags == nil { // prints {} instead of null
		d.Tags = map[string]string{}
	}
	schemes := map[client.Scheme]bool{}
	for _, l := range locations {
		j := locationJSON{ContainerID: l.Container, LocalID: l.Local, Length: l.Length, Offset: l.Offset,
			KeyOffset: l.KeyOffset, Datanodes: l.Nodes}
		schemes[l.Scheme] = true
		if l.Scheme.Shards() > 0 { // the block is erasure-coded
			j.Scheme = l.Scheme.String()
		}
		d.OzoneKeyLocations = append(d.OzoneKeyLocations, j)
	}
	// The key as a whole shows a scheme only if all its blocks agree. During a conversion they differ.
	if len(schemes) == 1 {
		d.ReplicationConfig = cli.NewReplicationJSON(k.Replication, d.OzoneKeyLocations[0].Scheme)
	}
	return d
}

// metadataOf merges headers, user metadata and ETag, which Ozone keeps in one map.
func metadataOf(k client.ObjectInfo) map[string]string {
	m := map[string]string{}
	maps.Copy(m, k.Meta.Headers)
	maps.Copy(m, k.Meta.Metadata)
	if k.ETag != "" {
		m["ETag"] = k.ETag
	}
	return m
}
