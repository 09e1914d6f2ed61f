package mc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/sse"
	"github.com/minio/minio-go/v7/pkg/tags"
	"github.com/spf13/cobra"

	"github.com/mini-ozone/mini-ozone/internal/client/snapshotpath"
)

func (s *session) newMakeBucketCommand() *cobra.Command {
	var o minio.MakeBucketOptions
	var ignoreExisting, versioning bool
	cmd := s.bucketCommand("mb ALIAS/BUCKET[/FOLDER]...", "Create buckets and folders",
		func(ctx context.Context, t target) error {
			err := t.MakeBucket(ctx, t.bucket, o)
			code := minio.ToErrorResponse(err).Code
			exists := code == minio.BucketAlreadyOwnedByYou || code == "BucketAlreadyExists"
			mayExist := ignoreExisting || t.key != "" // with a key, the command is about a folder in the bucket
			if exists && mayExist {
				err = nil
			}
			if err == nil && versioning {
				err = t.EnableVersioning(ctx, t.bucket)
			}
			if err == nil && t.key != "" {
				folder := strings.TrimSuffix(t.key, "/") + "/"
				_, err = t.PutObject(ctx, t.bucket, folder, strings.NewReader(""), 0, minio.PutObjectOptions{})
			}
			return s.printIfOK(err, "Bucket created successfully `%s`.\n", t)
		})
	// For a path without an alias, "mb" creates a folder on this machine, as MinIO's client does.
	inStores := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, paths []string) error {
		for _, path := range paths {
			local, err := s.isLocal(path)
			if local && err == nil {
				err = s.printIfOK(makeFolder(path), "Bucket created successfully `%s`.\n", path)
			} else {
				err = inStores(cmd, []string{path})
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	f := cmd.Flags()
	f.BoolVarP(&ignoreExisting, "ignore-existing", "p", false, "succeed if the bucket exists")
	f.BoolVarP(&o.ObjectLocking, "with-lock", "l", false, "enable object lock")
	f.BoolVar(&versioning, "with-versioning", false, "enable versioning")
	f.StringVar(&o.Region, "region", "", "`region` of the bucket")
	return cmd
}

// makeFolder is "mc mb" for a local path. Some scripts run "mc mb /data/photos", or "mc mb photos", on the data
// directory of a server, which then turns the folder into a bucket.
func makeFolder(path string) error {
	if first, _, hasSlash := strings.Cut(path, "/"); hasSlash {
		if err := checkIsNoMissingAlias(first, path); err != nil {
			return err
		}
	}
	if filepath.IsAbs(path) { // without the data directory, no server would see the folder
		if _, err := os.Stat(filepath.Dir(filepath.Clean(path))); err != nil {
			return err
		}
	}
	return os.MkdirAll(path, 0o777)
}

func (s *session) newRemoveBucketCommand() *cobra.Command {
	var force bool
	cmd := s.bucketCommand("rb ALIAS/BUCKET...", "Delete buckets", func(ctx context.Context, t target) error {
		if t.key != "" {
			return errors.New("it is not a bucket; rm deletes objects")
		}
		err := t.RemoveBucket(ctx, t.bucket)
		// The deletion is tried first, so that --force does not empty a bucket that could not be deleted anyway.
		refusal := minio.ToErrorResponse(err)
		hasSnapshots := refusal.Key == snapshotpath.Root
		emptyingMayHelp := err != nil && refusal.Code != minio.AccessDenied && !hasSnapshots
		if force && emptyingMayHelp {
			all := func(minio.ObjectInfo) bool { return true }
			if err := s.removeAll(ctx, t, &removal{recursive: true, versions: true}, all); err != nil {
				return err
			}
			err = t.RemoveBucket(ctx, t.bucket)
		}
		return s.printIfOK(err, "Removed `%s` successfully.\n", t)
	})
	cmd.Flags().BoolVar(&force, "force", false, "delete the objects too")
	cmd.Flags().Bool("dangerous", false, "no effect")
	return cmd
}

func (s *session) newVersionCommand() *cobra.Command {
	enable := s.bucketCommand("enable ALIAS/BUCKET", "Enable versioning", func(ctx context.Context, t target) error {
		return s.printIfOK(t.EnableVersioning(ctx, t.bucket), "%s versioning is enabled\n", t)
	})
	suspend := s.bucketCommand("suspend ALIAS/BUCKET", "Suspend versioning", func(ctx context.Context, t target) error {
		return s.printIfOK(t.SuspendVersioning(ctx, t.bucket), "%s versioning is suspended\n", t)
	})
	info := s.bucketCommand("info ALIAS/BUCKET", "Show whether versioning is enabled",
		func(ctx context.Context, t target) error {
			c, err := t.GetBucketVersioning(ctx, t.bucket)
			if err != nil {
				return err
			}
			status := "un-versioned"
			if c.Status != "" {
				status = "versioning is " + strings.ToLower(c.Status)
			}
			return s.print(document{"url": t.String(), "versioning": document{"status": c.Status}}, "%s %s\n",
				t, status)
		})
	return group("version", "Manage versioning", enable, suspend, info)
}

func (s *session) newTagCommand() *cobra.Command {
	set := s.settingCommand("set ALIAS/BUCKET[/KEY] KEY1=VALUE1&KEY2=VALUE2", "Replace the tags",
		func(ctx context.Context, t target, args []string) error {
			isObject := t.key != ""
			wanted, err := parseTags(args[0], isObject)
			if err != nil {
				return err
			}
			if isObject {
				err = t.PutObjectTagging(ctx, t.bucket, t.key, wanted, minio.PutObjectTaggingOptions{})
			} else {
				err = t.SetBucketTagging(ctx, t.bucket, wanted)
			}
			return s.printIfOK(err, "Tags set for %s.\n", t)
		})
	list := s.bucketCommand("list ALIAS/BUCKET[/KEY]", "List the tags",
		func(ctx context.Context, t target) (err error) {
			var stored *tags.Tags
			if t.key == "" {
				stored, err = t.GetBucketTagging(ctx, t.bucket)
			} else {
				stored, err = t.GetObjectTagging(ctx, t.bucket, t.key, minio.GetObjectTaggingOptions{})
			}
			if err != nil {
				return err
			}
			values := stored.ToMap()
			lines := ""
			for _, key := range slices.Sorted(maps.Keys(values)) {
				lines += key + " : " + values[key] + "\n"
			}
			return s.print(document{"url": t.String(), "tagset": values}, "%s", lines)
		})
	remove := s.bucketCommand("remove ALIAS/BUCKET[/KEY]", "Delete the tags",
		func(ctx context.Context, t target) error {
			if t.key == "" {
				return t.RemoveBucketTagging(ctx, t.bucket)
			}
			return t.RemoveObjectTagging(ctx, t.bucket, t.key, minio.RemoveObjectTaggingOptions{})
		})
	return group("tag", "Manage the tags of buckets and objects", set, list, remove)
}

func (s *session) newEncryptCommand() *cobra.Command {
	set := command("set sse-s3|sse-kms [KEY] ALIAS/BUCKET", "Encrypt new objects",
		func(ctx context.Context, args []string) error {
			var c *sse.Configuration
			hasKey := len(args) == 3
			switch {
			case args[0] == "sse-s3" && !hasKey:
				c = sse.NewConfigurationSSES3()
			case args[0] == "sse-kms" && hasKey:
				c = sse.NewConfigurationSSEKMS(args[1])
			default:
				return errors.New("expected sse-s3 ALIAS/BUCKET, or sse-kms KEY ALIAS/BUCKET")
			}
			return s.eachBucket(ctx, args[len(args)-1:], withoutKey(func(ctx context.Context, t target) error {
				err := t.SetBucketEncryption(ctx, t.bucket, c)
				return s.printIfOK(err, "Auto encryption configuration has been set successfully for %s\n", t)
			}))
		})
	info := s.bucketCommand("info ALIAS/BUCKET", "Show whether new objects are encrypted",
		func(ctx context.Context, t target) error {
			c, err := t.GetBucketEncryption(ctx, t.bucket)
			if minio.ToErrorResponse(err).Code == "ServerSideEncryptionConfigurationNotFoundError" {
				return s.print(document{"url": t.String()}, "Auto encryption is not enabled\n")
			}
			if err != nil {
				return err
			}
			for _, r := range c.Rules {
				encryption := document{"algorithm": r.Apply.SSEAlgorithm, "keyId": r.Apply.KmsMasterKeyID}
				line := strings.TrimSpace(r.Apply.SSEAlgorithm + " " + r.Apply.KmsMasterKeyID)
				if err := s.print(document{"url": t.String(), "encryption": encryption},
					"Auto encryption is enabled: %s\n", line); err != nil {
					return err
				}
			}
			return nil
		})
	clearIt := s.bucketCommand("clear ALIAS/BUCKET", "Remove the setting", func(ctx context.Context, t target) error {
		return t.RemoveBucketEncryption(ctx, t.bucket)
	})
	return group("encrypt", "Manage the encryption of new objects", set, info, clearIt)
}

func (s *session) newCORSCommand() *cobra.Command {
	set := s.settingCommand("set ALIAS/BUCKET FILE", "Set the rules, which are in XML",
		func(ctx context.Context, t target, args []string) error {
			c, err := readCORS(args[0])
			if err != nil {
				return err
			}
			err = t.SetBucketCors(ctx, t.bucket, c)
			return s.printIfOK(err, "Set bucket CORS config successfully.\n")
		})
	set.Long = `Replace the rules with those in an XML file such as this one:

  <CORSConfiguration><CORSRule>
    <AllowedOrigin>https://www.example.com</AllowedOrigin>
    <AllowedMethod>GET</AllowedMethod>
    <AllowedMethod>PUT</AllowedMethod>
    <AllowedHeader>*</AllowedHeader>
    <ExposeHeader>ETag</ExposeHeader>
  </CORSRule></CORSConfiguration>`
	get := s.bucketCommand("get ALIAS/BUCKET", "Print the rules", func(ctx context.Context, t target) error {
		c, err := t.GetBucketCors(ctx, t.bucket)
		if err != nil {
			return err
		}
		if c == nil {
			return errors.New("the bucket has no CORS rules")
		}
		text, err := c.ToXML()
		fmt.Fprintln(s.out, string(text))
		return err
	})
	remove := s.bucketCommand("remove ALIAS/BUCKET", "Remove the rules", func(ctx context.Context, t target) error {
		return t.SetBucketCors(ctx, t.bucket, nil)
	})
	return group("cors", "Manage the rules for web pages of other sites", set, get, remove)
}
