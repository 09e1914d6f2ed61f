package mc

import (
	"context"
	"fmt"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/spf13/cobra"
)

// target is a store, a bucket, or an object or prefix in it, as in alias/bucket/key.
type target struct {
	*minio.Client
	alias, bucket, key string
	version            string // from --version-id, "" for the current one
	accessKey          string
}

func (t target) String() string {
	return strings.TrimRight(t.alias+"/"+t.bucket+"/"+t.key, "/")
}

// each calls f for the entries of a listing with the prefix t.key.
func (t target) each(ctx context.Context, o minio.ListObjectsOptions, f func(minio.ObjectInfo) error) error {
	o.Prefix = t.key
	for entry := range t.ListObjectsIter(ctx, t.bucket, o) {
		if entry.Err != nil {
			return entry.Err
		}
		if err := f(entry); err != nil {
			return err
		}
	}
	return ctx.Err() // minio-go ends a canceled listing without an error
}

// eachObject calls f for all objects below t.
func (t target) eachObject(ctx context.Context, f func(context.Context, target) error) error {
	return t.each(ctx, minio.ListObjectsOptions{Recursive: true}, func(o minio.ObjectInfo) error {
		object := t
		object.key = o.Key
		if err := f(ctx, object); err != nil {
			return fmt.Errorf("%s: %w", o.Key, err)
		}
		return nil
	})
}

const retries = 5

// target parses the path of something in a store.
func (s *session) target(path string) (target, error) {
	name, rest, _ := strings.Cut(path, "/")
	a, err := s.existingAlias(name)
	if err != nil {
		return target{}, err
	}
	t := target{alias: name, version: s.version, accessKey: a.AccessKey}
	t.bucket, t.key, _ = strings.Cut(rest, "/")

	s.mu.Lock()
	defer s.mu.Unlock()
	if t.Client = s.clients[a]; t.Client == nil {
		t.Client, err = s.connect(a, retries)
		if s.clients == nil {
			s.clients = map[alias]*minio.Client{}
		}
		s.clients[a] = t.Client
	}
	return t, err
}

// withVersion adds the flag for one version of an object.
func (s *session) withVersion(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Var((*nonEmpty)(&s.version), "version-id", "`id` of a version of the object")
	cmd.Flags().Var((*nonEmpty)(&s.version), "vid", "short for --version-id")
	return cmd
}

// isLocal reports whether path is a file on this machine: everything that does not begin with an
// alias.
func (s *session) isLocal(path string) (bool, error) {
	name, _, _ := strings.Cut(path, "/")
	_, ok, err := s.find(name)
	return !ok, err
}

// eachBucket calls f for each of the paths, which must name buckets.
func (s *session) eachBucket(ctx context.Context, paths []string, f func(context.Context, target) error) error {
	for _, path := range paths {
		t, err := s.target(path)
		if err != nil {
			return err
		}
		if t.bucket == "" {
			return fmt.Errorf("%q names no bucket; expected ALIAS/BUCKET", path)
		}
		if err := f(ctx, t); err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
	}
	return nil
}

// eachBucketOrAll calls f for each of the paths and, if one names only a store, for each bucket there.
func (s *session) eachBucketOrAll(ctx context.Context, paths []string, f func(context.Context, target) error) error {
	var all []string
	for _, path := range paths {
		t, err := s.target(path)
		if err != nil {
			return err
		}
		if t.bucket != "" {
			all = append(all, path)
			continue
		}
		buckets, err := t.ListBuckets(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", t, err)
		}
		for _, b := range buckets {
			all = append(all, t.alias+"/"+b.Name)
		}
	}
	return s.eachBucket(ctx, all, f)
}
